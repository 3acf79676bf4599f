# yaml-language-server: $schema=../../dsys.schema.json
# Three NATS servers with JetStream. The adapter needs the driver in the current project: npm install nats

# Debian installs the server there.
path: [/usr/sbin]

services:
  node:
    count: 3
    ports: [client, peer, monitor]
    command: >-
      nats-server --jetstream --store_dir {dir} --name {node} --addr 127.0.0.1 --port {port.client}
      --client_advertise {address.client} --cluster_advertise {address.peer}
      --http_port {port.monitor} --cluster_name dsys --cluster nats://127.0.0.1:{port.peer}
      --routes nats://{node1.address.peer},nats://{node2.address.peer},nats://{node3.address.peer}
    # It succeeds when JetStream has a leader.
    ready: curl --fail http://127.0.0.1:{port.monitor}/healthz
    url: nats://{address.client}
    install: "install NATS and curl: sudo apt install nats-server curl, or brew install nats-server"

appEnv:
  NATS_URL: "{url}"
  NATS_SERVERS: "{node.addresses}"

adapter: ./adapter.mjs
