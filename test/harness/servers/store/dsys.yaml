settings:
  nodes: 3
  elections: ["off", "on"]
  bug: none
  url: [first, leader]
services:
  db:
    count: "{settings.nodes}"
    ports: [client, peer]
    command: node server.mjs {dir}
    url: http://{address}
when:
  url=leader:
    url: http://{leader.address}
adapter: ./adapter.mjs
