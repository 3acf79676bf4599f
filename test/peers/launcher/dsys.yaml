settings:
  flaw: [none, no-sync, hides-errors, elsewhere, only-a-log, renames, renames-and-logs, fragile, lucky, late]
  nodes: 2
services:
  node:
    count: "{settings.nodes}"
    command: node server.mjs {port} {node1.port}
    redirect: true
    url: http://{address}
adapter: ./adapter.mjs
