# yaml-language-server: $schema=../../dsys.schema.json
# An application and its database. The application needs the package pg.

settings:
  idempotency-key: ["off", "on"]

path:
  - /usr/lib/postgresql/*/bin
  - /usr/pgsql-*/bin
  - /opt/homebrew/opt/postgresql*/bin
  - /usr/local/opt/postgresql*/bin

# These settings of libpq are meant for another server.
unsetEnv: [PGSSL*, PGGSS*, PGREQUIRE*, PGCHANNELBINDING, PGHOSTADDR, PGSERVICE*, PGTARGETSESSIONATTRS]

services:
  db:
    init: initdb -D {dir} -U postgres -A trust -E UTF8 --no-locale --no-sync
    command: postgres -D {dir} -h 127.0.0.1 -p {port} -k ''
    # On macOS, the server refuses to start without a valid locale.
    env: { LC_ALL: C }
    ready: pg_isready -h 127.0.0.1 -p {port} -U postgres
    stopSignal: SIGINT
    allowRoot: false
  app:
    dependsOn: [db]
    command: node app.mjs
    env:
      PORT: "{port}"
      DATABASE_URL: postgres://postgres@{db1.address}/postgres
      IDEMPOTENCY_KEY: "{settings.idempotency-key}"
    ready: GET /health
    url: http://{address}

setup: >-
  psql postgres://postgres@{db1.address}
  -c 'create table orders (customer text, item int, key uuid unique)'

adapter: ./adapter.mjs
