# yaml-language-server: $schema=../../dsys.schema.json
# A MongoDB replica set. Its adapter needs the driver in the current project: npm install mongodb

settings:
  nodes: 3
  # How many members have a write when it is acknowledged. With 1, a failover can roll it back.
  w: [majority, "1"]
  # Of the workload register. With linearizable, only the current primary responds. With majority,
  # any member returns what cannot be rolled back; with local, the newest that it has. Both can be stale.
  read-concern: [linearizable, majority, local]

services:
  node:
    count: "{settings.nodes}"
    ports: [client]
    # MongoDB asks for no password here, so it listens on a Unix socket.
    sockets: { client: mongod.sock }
    init: mongod --version
    # By default, a member that stops waits 15 seconds for its clients, and a secondary waits
    # 5 more seconds for a primary that is cut off.
    command: >-
      sh -c 'cd "$DSYS_DIR" &&
      exec mongod --replSet rs --dbpath "$DSYS_DIR" --bind_ip ./mongod.sock --port {port} --nounixsocket
      --wiredTigerCacheSizeGB 0.25 --oplogSize 64 --quiet
      --setParameter shutdownTimeoutMillisForSignaledShutdown=1000
      --setParameter oplogNetworkTimeoutBufferSeconds=1'
    url: mongodb://{address}/?directConnection=true
    install: "install MongoDB Community Server, for example: conda install -c conda-forge mongodb"

url: mongodb://{node.addresses}/?replicaSet=rs&w={settings.w}

appEnv:
  MONGODB_URI: "{url}"
  DATABASE_URL: "{url}"

adapter: ./adapter.mjs
