-- The columns that the adapter uses. As in its documentation, email addresses are not unique.

CREATE TABLE users (id serial PRIMARY KEY, name text, email text, "emailVerified" timestamptz, image text);
CREATE TABLE sessions (id serial PRIMARY KEY, "userId" int, "sessionToken" text, expires timestamptz);
CREATE TABLE verification_token (identifier text, token text PRIMARY KEY, expires timestamptz);
CREATE TABLE accounts (
  id serial PRIMARY KEY, "userId" int, provider text, "providerAccountId" text, type text, scope text,
  token_type text, access_token text, refresh_token text, id_token text, expires_at bigint, session_state text
);
