settings:
  nodes: 3
  flaw: [none, lost-on-followers, lost-in-split, duplicated, stale, never-recovers, late]
  mistake: [none, swallows, no-effect, broken-cas]
  read: [keeps, consumes, breaks-off]
services:
  node:
    count: "{settings.nodes}"
    command: node server.mjs {port}
    url: http://{address}
adapter: ./adapter.mjs
