CREATE TABLE notes (n int);
CREATE TABLE jobs (id serial PRIMARY KEY);
CREATE TABLE tickets (id int PRIMARY KEY, is_closed boolean);
INSERT INTO tickets VALUES (1, false);
ALTER TABLE tickets ENABLE ROW LEVEL SECURITY;
CREATE POLICY everyone ON tickets USING (true);
CREATE ROLE editors;
CREATE ROLE clerk IN ROLE editors;
GRANT ALL ON tickets TO clerk;
