-- Sails derives the names of the join table from the models.
CREATE TABLE post (id serial PRIMARY KEY, name text);
CREATE TABLE tag (id serial PRIMARY KEY, name text);
CREATE TABLE post_tags__tag_posts (id serial PRIMARY KEY, post_tags int, tag_posts int);
INSERT INTO tag (name) VALUES ('red'), ('blue');
