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
    command: >-
      etcd --name {node} --data-dir {dir}
      --listen-client-urls http://127.0.0.1:{port.client}
      --advertise-client-urls http://{address.client}
      --listen-peer-urls http://127.0.0.1:{port.peer}
      --initial-advertise-peer-urls http://{address.peer}
      --initial-cluster {member-urls}
    ready: GET /health
    url: http://{address.client}
    install: "install it: sudo apt install etcd-server, or brew install etcd"

appEnv:
  ETCD_URL: "{url}"
  ETCD_ENDPOINTS: "{node.addresses}"

adapter: ./adapter.mjs
