settings:
  nodes: 3
  elections: ["off", "on"]
  bug: none
services:
  db:
    count: "{settings.nodes}"
    ports: [client, peer]
    command: node server.mjs {dir}
    url: http://{address}
adapter: ./adapter.mjs
