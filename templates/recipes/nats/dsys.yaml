# yaml-language-server: $schema=../../dsys.schema.json
# Three NATS servers with JetStream. The adapter needs the driver in the current project: npm install nats

# Debian installs the server there.
path: [/usr/sbin]

services:
  node:
    count: 3
    ports: [client, peer, monitor]
    # The passwords are in a file, because every user can see arguments.
    files:
      nats.conf: |
        authorization { token: "{password}" }
        cluster {
          name: dsys
          listen: "127.0.0.1:{port.peer}"
          advertise: "{address.peer}"
          authorization { user: dsys, password: "dsys{password}" }
          routes: [
            "nats://dsys:dsys{password}@{node1.address.peer}"
            "nats://dsys:dsys{password}@{node2.address.peer}"
            "nats://dsys:dsys{password}@{node3.address.peer}"
          ]
        }
    command: >-
      nats-server --config {dir}/nats.conf --jetstream --store_dir {dir} --name {node}
      --addr 127.0.0.1 --port {port.client} --client_advertise {address.client} --http_port {port.monitor}
    # It succeeds when JetStream has a leader.
    ready: curl --fail http://127.0.0.1:{port.monitor}/healthz
    url: nats://{password}@{address.client}
    install: "install NATS and curl: sudo apt install nats-server curl, or brew install nats-server"

appEnv:
  NATS_URL: "{url}"
  NATS_TOKEN: "{password}"
  NATS_SERVERS: "{node.addresses}"

adapter: ./adapter.mjs
