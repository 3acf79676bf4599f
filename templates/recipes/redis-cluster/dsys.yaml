# yaml-language-server: $schema=../../dsys.schema.json
# A Redis Cluster of three primaries with one replica each. It needs Redis 7 or newer, built with TLS.

settings:
  # With no, a server that is killed starts again without its data.
  appendonly: ["yes", "no"]
  # In milliseconds. A primary that is cut off accepts writes for about this long.
  node-timeout: 1500

services:
  node:
    count: 6
    ports: [client, bus, replication]
    # The password is in a file, because every user can see arguments.
    files:
      redis.conf: |
        requirepass "{password}"
        masterauth "{password}"
        tls-cluster yes
        tls-replication yes
        tls-cert-file nodes.pem
        tls-key-file nodes.pem
        tls-ca-cert-file nodes.pem
      # The cluster bus has no password, so the nodes know each other by a certificate that node1 creates.
      certificate.sh: |
        set -e
        cd "$DSYS_DIR"
        if [ "$DSYS_INDEX" = 1 ]; then
          openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
            -subj /CN=dsys -keyout key.pem -out certificate.pem
          cat key.pem >> certificate.pem
          mv certificate.pem nodes.pem
        else
          until [ -f "$DSYS_NODE1_DIR/nodes.pem" ]; do sleep 0.1; done
          cp "$DSYS_NODE1_DIR/nodes.pem" .
        fi
    init:
      - openssl version
      - sh {dir}/certificate.sh
    command: >-
      redis-server {dir}/redis.conf --dir {dir} --bind 127.0.0.1 --port {port.client}
      --save '' --appendonly {settings.appendonly} --repl-diskless-sync-delay 0
      --cluster-enabled yes --cluster-port {port.bus} --cluster-node-timeout {settings.node-timeout}
      --cluster-announce-ip 127.0.0.1 --cluster-announce-port {proxy-port.client}
      --cluster-announce-bus-port {proxy-port.bus}
      --tls-port {port.replication} --cluster-announce-tls-port {proxy-port.replication}
    url: redis://default:{password}@{address.client}
    install: "install Redis and OpenSSL: sudo apt install redis-server openssl, or brew install redis"

setup: >-
  sh -c 'REDISCLI_AUTH=$DSYS_PASSWORD redis-cli --user default
  --cluster create {node1.address} {node2.address} {node3.address}
  {node4.address} {node5.address} {node6.address} --cluster-replicas 1 --cluster-yes'

appEnv:
  REDIS_URL: "{url}"
  REDIS_PASSWORD: "{password}"

adapter: ./adapter.mjs
