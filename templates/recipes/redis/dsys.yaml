# yaml-language-server: $schema=../../dsys.schema.json
# One Redis server with an append-only file.

settings:
  # When Redis syncs that file: once a second, before each response, or never.
  appendfsync: [everysec, always, "no"]

services:
  redis:
    # The password is in a file, because every user can see arguments.
    files:
      redis.conf: requirepass "{password}"
    env: { REDISCLI_AUTH: "{password}" }
    command: >-
      redis-server {dir}/redis.conf --dir {dir} --bind 127.0.0.1 --port {port}
      --save '' --appendonly yes --appendfsync {settings.appendfsync}
    # Redis listens before it has loaded its data.
    ready: sh -c 'redis-cli --user default -p "$DSYS_PORT" ping | grep -q PONG'
    url: redis://default:{password}@{address}
    install: "install Redis: sudo apt install redis-server, or brew install redis"

appEnv:
  REDIS_URL: "{url}"
  REDIS_PASSWORD: "{password}"

adapter: ./adapter.mjs
