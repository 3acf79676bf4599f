# yaml-language-server: $schema=../../dsys.schema.json
# Three PostgreSQL servers under Patroni, which elects the primary through one etcd server.

settings:
  # With on, a commit waits for one replica, and only that replica can be promoted.
  synchronous-mode: ["off", "on"]
  # In seconds: how long the primary keeps its lock in etcd without renewing it. Patroni 3.2 and newer
  # raise it to 20.
  ttl: 5
  # How Patroni talks to etcd. With etcd3, a paused primary of Patroni 3.0.2 can take the lock back from its
  # successor. With etcd, it uses the v2 API, which needs etcd 3.5 or older.
  dcs: [etcd3, etcd]
  # How texts are sorted, and which letters have an upper and a lower case.
  locale: C.UTF-8

# Packages keep the server's programs off PATH.
path:
  - /usr/lib/postgresql/*/bin
  - /usr/pgsql-*/bin
  - /opt/homebrew/opt/postgresql*/bin
  - /usr/local/opt/postgresql*/bin

# These settings of libpq are meant for another server.
unsetEnv: [PGSSL*, PGGSS*, PGREQUIRE*, PGCHANNELBINDING, PGHOSTADDR, PGSERVICE*, PGTARGETSESSIONATTRS]

services:
  etcd:
    ports: [client, peer]
    # etcd asks for no password, so it listens on Unix sockets. Their names must look like HOST:PORT.
    sockets: { client: "client:0", peer: "peer:0" }
    init: etcd --version
    command: >-
      sh -c 'cd "$DSYS_DIR" && exec etcd --name {node} --data-dir "$DSYS_DIR" --initial-cluster {member-urls}
      --listen-client-urls unix://client:0 --advertise-client-urls http://{address.client}
      --listen-peer-urls unix://peer:0 --initial-advertise-peer-urls http://{address.peer}'
    env: { ETCD_ENABLE_V2: "true" }
    ready: GET /health
    install: &install "install Patroni: sudo apt install patroni postgresql python3-etcd etcd-server"
  pg:
    count: 3
    ports: [client, api]
    dependsOn: [etcd]
    files:
      patroni.yml: |
        scope: dsys
        name: {node}
        {settings.dcs}:
          host: {etcd1.address.client}
        restapi:
          listen: 127.0.0.1:{port.api}
          connect_address: {address.api}
          authentication: { username: patroni, password: dsys{password} }
        watchdog:
          mode: "off"
          safety_margin: -1
        bootstrap:
          initdb: [no-sync, locale: {settings.locale}, encoding: UTF8, auth: scram-sha-256]
          dcs:
            ttl: {settings.ttl}
            loop_wait: 1
            retry_timeout: 2
            synchronous_mode: {settings.synchronous-mode}
            # Otherwise a primary without replicas would stop waiting for them.
            synchronous_mode_strict: {settings.synchronous-mode}
        postgresql:
          listen: 127.0.0.1:{port.client}
          connect_address: {address.client}
          # Relative, because pg_ctl passes the directory through a shell.
          data_dir: data
          pgpass: pgpass
          authentication:
            # Patroni needs a password even with --allow-other-users, where the placeholder is empty.
            superuser: { username: postgres, password: dsys{password} }
            replication: { username: replicator, password: dsys{password} }
          # A former primary copies the new one. pg_rewind would be faster, but a fault during it can
          # leave a server that never starts again.
          remove_data_directory_on_diverged_timelines: true
          # With a slot, the backup could acknowledge commits like a synchronous replica.
          basebackup: [no-slot, checkpoint: fast]
          parameters:
            unix_socket_directories: ""
            # With mmap, a killed server leaves nothing in /dev/shm.
            dynamic_shared_memory_type: mmap
            shared_buffers: 32MB
            wal_retrieve_retry_interval: 200ms
            # A primary that steps down would otherwise wait a minute for replicas that it cannot reach.
            wal_sender_timeout: 3s
    init: patroni --version
    # dsys has ended the previous server, but until the system has reaped it, it would seem to be running.
    command: sh -c 'cd "$DSYS_DIR" && rm -f data/postmaster.pid && exec patroni patroni.yml'
    # On macOS, the server refuses to start without a valid locale.
    env: { LC_ALL: C }
    ready: pg_isready -h 127.0.0.1 -p {port.client} -U postgres
    url: postgres://postgres:dsys{password}@{address.client}/postgres
    install: *install
    allowRoot: false

url: postgres://postgres:dsys{password}@{leader.address}/postgres

# A driver that gets no URL reads the PG variables. Without them, it would use the server on port 5432.
appEnv:
  # SQLAlchemy refuses the shorter postgres://.
  DATABASE_URL: postgresql://postgres:dsys{password}@{leader.address}/postgres
  PGHOST: 127.0.0.1
  PGPORT: "{leader.proxy-port}"
  PGUSER: postgres
  PGPASSWORD: dsys{password}
  PGDATABASE: postgres

adapter: ./adapter.mjs
