-- The tables for the lists of keystone.mjs.
CREATE TABLE "Person" (id text PRIMARY KEY, name text NOT NULL DEFAULT '' UNIQUE);
CREATE TABLE "Task" (id text PRIMARY KEY, label text NOT NULL DEFAULT '', owner text REFERENCES "Person");
