-- The columns that the path needs. As in Waline's own schema, only the ids are unique.

CREATE TABLE wl_users (id serial PRIMARY KEY, email text, type text);
CREATE TABLE wl_counter (id serial PRIMARY KEY, url text, time int, createdat timestamp, updatedat timestamp);
CREATE TABLE wl_comment (
  id serial PRIMARY KEY, url text, comment text, status text, pid int, rid int,
  user_id int, nick text, mail text, link text, ip text, ua text,
  insertedat timestamp, createdat timestamp, updatedat timestamp
);
