# POST /early and POST /lost each have a bug, and POST /safe has none.
recipes: [postgres, redis]
setup: psql -c "CREATE TABLE reports (name text PRIMARY KEY, state text DEFAULT 'new')"
services:
  web:
    application: true
    command: node app.mjs
  worker:
    application: true
    ports: []
    count: 2
    command: node app.mjs worker
requests:
  command: sh -c 'for route in early lost safe; do curl -fsS -d "" "$URL/$route"; done'
  settle: 1s
