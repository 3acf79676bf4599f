# yaml-language-server: $schema=../../dsys.schema.json
# An etcd cluster. Its adapter uses the JSON API, so it needs no driver.

settings:
  nodes: 3
  # A serializable read is answered by one member alone, so it can be stale.
  reads: [linearizable, serializable]

services:
  node:
    count: "{settings.nodes}"
    ports: [client, peer]
    # etcd asks for no password, so it listens on Unix sockets. Their names must look like HOST:PORT.
    sockets: { client: "client:0", peer: "peer:0" }
    init: etcd --version
    command: >-
      sh -c 'cd "$DSYS_DIR" && exec etcd --name {node} --data-dir "$DSYS_DIR"
      --listen-client-urls unix://client:0 --advertise-client-urls http://{address.client}
      --listen-peer-urls unix://peer:0 --initial-advertise-peer-urls http://{address.peer}
      --initial-cluster {member-urls}'
    ready: GET /health
    url: http://{address.client}
    install: "install it: sudo apt install etcd-server, or brew install etcd"

appEnv:
  ETCD_URL: "{url}"
  ETCD_ENDPOINTS: "{node.addresses}"

adapter: ./adapter.mjs
