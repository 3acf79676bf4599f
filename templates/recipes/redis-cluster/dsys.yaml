# yaml-language-server: $schema=../../dsys.schema.json
# A Redis Cluster of three primaries with one replica each. It needs Redis 7 or newer.

settings:
  # With no, a server that is killed starts again without its data.
  appendonly: ["yes", "no"]
  # In milliseconds. A primary that is cut off accepts writes for about this long.
  node-timeout: 1500

services:
  node:
    count: 6
    ports: [client, bus]
    command: >-
      redis-server --dir {dir} --bind 127.0.0.1 --port {port.client}
      --save '' --appendonly {settings.appendonly} --repl-diskless-sync-delay 0
      --cluster-enabled yes --cluster-port {port.bus} --cluster-node-timeout {settings.node-timeout}
      --cluster-announce-ip 127.0.0.1 --cluster-announce-port {proxy-port.client}
      --cluster-announce-bus-port {proxy-port.bus}
    url: redis://{address.client}
    install: "install Redis: sudo apt install redis-server, or brew install redis"

setup: >-
  redis-cli --cluster create {node1.address} {node2.address} {node3.address}
  {node4.address} {node5.address} {node6.address} --cluster-replicas 1 --cluster-yes

appEnv:
  REDIS_URL: "{url}"

adapter: ./adapter.mjs
