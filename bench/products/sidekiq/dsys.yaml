# POST /early and POST /lost each have a bug, and POST /safe has none.
recipes: [postgres, redis]
setup: psql -c "CREATE TABLE reports (name text PRIMARY KEY, state text DEFAULT 'new')"
services:
  web:
    application: true
    command: ruby app.rb
  worker:
    application: true
    ports: []
    count: 2
    command: sidekiq -r ./app.rb -c 2
requests:
  command: sh -c 'for route in early lost safe; do curl -fsS -d "" "$URL/$route"; done'
  settle: 1s
