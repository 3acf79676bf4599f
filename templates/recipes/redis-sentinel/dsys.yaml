# yaml-language-server: $schema=../../dsys.schema.json
# A Redis primary with two replicas, and three Sentinels that know it by the name mymaster.

settings:
  # With no, a server that is killed starts again without its data.
  appendonly: ["yes", "no"]
  # A primary refuses writes if fewer replicas have responded in the last two seconds.
  min-replicas-to-write: 0

services:
  redis:
    count: 3
    ports: [client]
    # The Sentinels have each server write its role into this file.
    files:
      redis.conf: |
        bind 127.0.0.1
        requirepass "{password}"
        masterauth "{password}"
        save ""
        repl-diskless-sync-delay 0
        min-replicas-max-lag 2
    init: >-
      sh -c '[ "$DSYS_INDEX" = 1 ] ||
      echo "replicaof 127.0.0.1 $DSYS_REDIS1_PROXY_PORT" >> "$DSYS_DIR/redis.conf"'
    command: >-
      redis-server {dir}/redis.conf --dir {dir} --port {port} --replica-announce-port {proxy-port}
      --appendonly {settings.appendonly} --min-replicas-to-write {settings.min-replicas-to-write}
    url: redis://default:{password}@{address}
    install: &install "install Redis: sudo apt install redis-server, or brew install redis"
  sentinel:
    count: 3
    ports: [client]
    dependsOn: [redis]
    files:
      sentinel.conf: |
        bind 127.0.0.1
        requirepass "{password}"
        sentinel announce-port {proxy-port}
        sentinel monitor mymaster 127.0.0.1 {redis1.proxy-port} 2
        sentinel auth-pass mymaster "{password}"
        sentinel down-after-milliseconds mymaster 1000
        sentinel failover-timeout mymaster 2000
    env: { REDISCLI_AUTH: "{password}" }
    # A Sentinel looks for replicas only every 10 seconds, so both must be there when it starts.
    init: redis-cli --user default -p {redis1.proxy-port} wait 2 0
    command: redis-server {dir}/sentinel.conf --sentinel --dir {dir} --port {port}
    ready: sh -c 'redis-cli --user default -p "$DSYS_PORT" info sentinel | grep -q slaves=2,sentinels=3'
    url: redis://default:{password}@{address}
    install: *install

appEnv:
  REDIS_URL: redis://default:{password}@{leader.address}
  REDIS_PASSWORD: "{password}"
  REDIS_SENTINELS: "{sentinel.addresses}"

adapter: ./adapter.mjs
