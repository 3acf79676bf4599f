CREATE TABLE books (id serial PRIMARY KEY, title text NOT NULL UNIQUE);
CREATE TABLE reviews (id serial PRIMARY KEY, book_id int NOT NULL REFERENCES books, stars int NOT NULL);
