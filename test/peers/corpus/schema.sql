-- The tables of service.cjs.
CREATE TABLE accounts (
  id int PRIMARY KEY,
  credits int DEFAULT 100,
  failures int DEFAULT 0,
  title text DEFAULT 'editor',
  expires timestamptz,
  cart jsonb DEFAULT '{}',
  photos text DEFAULT ''
);
CREATE TABLE vouchers (id int PRIMARY KEY, owner text);
CREATE TABLE permissions (name text PRIMARY KEY);
CREATE TABLE slots (id serial PRIMARY KEY, ends timestamptz);
CREATE TABLE payments (id serial PRIMARY KEY, amount int, key text UNIQUE);
CREATE TABLE teams (id bigserial PRIMARY KEY, name text UNIQUE);
CREATE TABLE members (id serial PRIMARY KEY, name text UNIQUE, team bigint);
CREATE TABLE folders (name text PRIMARY KEY);
CREATE TABLE jobs (id serial PRIMARY KEY);
CREATE TABLE invoices (id serial PRIMARY KEY, number int);
INSERT INTO accounts (id) VALUES (1);
INSERT INTO vouchers (id) VALUES (1);
INSERT INTO permissions VALUES ('read'), ('write');
