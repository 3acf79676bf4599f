-- The tables of shop.mjs, and of the tests of job queues.
CREATE TABLE orders (id text PRIMARY KEY, key uuid NOT NULL DEFAULT gen_random_uuid());
CREATE TABLE stock (id int PRIMARY KEY, n int NOT NULL);
INSERT INTO stock VALUES (1, 10);
