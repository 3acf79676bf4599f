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
    init: >-
      sh -c 'echo "$DSYS_PASSWORD" | initdb -D "$DSYS_DIR" -U postgres -E UTF8 --no-locale --no-sync
      -A trust ${DSYS_PASSWORD:+-A scram-sha-256 --pwfile=/dev/stdin}'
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
      DATABASE_URL: postgres://postgres:{password}@{db1.address}/postgres
      IDEMPOTENCY_KEY: "{settings.idempotency-key}"
    ready: GET /health
    url: http://{address}

setup: >-
  sh -c 'PGPASSWORD=$DSYS_PASSWORD psql postgres://postgres@{db1.address}
  -c "create table orders (customer text, item int, key uuid unique)"'

adapter: ./adapter.mjs
