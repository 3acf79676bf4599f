-- The tables of postgres.mjs.
CREATE TABLE stock (n int);
INSERT INTO stock VALUES (10);
CREATE TABLE doctors (name text PRIMARY KEY, on_call boolean);
INSERT INTO doctors VALUES ('ann', true), ('bob', true);
CREATE TABLE users (name text);
CREATE TABLE accounts (id int PRIMARY KEY, balance int);
INSERT INTO accounts VALUES (1, 100), (2, 100);
CREATE TABLE charges (order_id int, idempotency_key int UNIQUE);
CREATE TABLE orders (id int PRIMARY KEY);
CREATE TABLE outbox (id int PRIMARY KEY);
