CREATE TABLE messages (id serial PRIMARY KEY, text text NOT NULL);
