# yaml-language-server: $schema=../../dsys.schema.json
# A PostgreSQL primary with streaming replicas.

settings:
  replicas: 2
  # With on, a monitor promotes a replica when the primary fails, and the URL follows the primary.
  failover: ["off", "on"]
  # Of the transactions of the workloads append and bank.
  isolation: [serializable, repeatable-read, read-committed]
  # With local and off, a commit does not wait for the replicas. The others wait for all of them, or
  # with failover for one.
  synchronous-commit: [local, "off", remote_write, "on", remote_apply]
  # With replicas, workloads also have clients at the replicas, whose writes fail.
  reads: [primary, replicas]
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

x-server: &server
  # With mmap, a killed server leaves nothing in /dev/shm.
  command: >-
    postgres -D {dir} -h 127.0.0.1 -p {port} -k ''
    -c dynamic_shared_memory_type=mmap -c shared_buffers=32MB
    -c wal_keep_size=128MB -c wal_retrieve_retry_interval=200ms -c deadlock_timeout=20ms
    -c synchronous_commit={settings.synchronous-commit}
    -c 'synchronous_standby_names={settings.replicas} (*)'
  # On macOS, the server refuses to start without a valid locale.
  env: { LC_ALL: C, PGPASSWORD: "{password}" }
  ready: pg_isready -h 127.0.0.1 -p {port} -U postgres
  # SIGTERM would wait for all clients to disconnect.
  stopSignal: SIGINT
  url: postgres://postgres:{password}@{address}/postgres
  install: "install PostgreSQL: sudo apt install postgresql, or brew install postgresql@17"
  allowRoot: false

services:
  primary: &primary
    <<: *server
    ports: [client]
    # The password goes through a pipe, because every user can see arguments. With --allow-other-users it is empty.
    init: >-
      sh -c 'echo "$PGPASSWORD" | initdb -D "$DSYS_DIR" -U postgres -E UTF8 --locale="$DSYS_SETTINGS_LOCALE" --no-sync
      -A trust ${PGPASSWORD:+-A scram-sha-256 --pwfile=/dev/stdin}'
  replica:
    <<: *server
    ports: [client]
    count: "{settings.replicas}"
    dependsOn: [primary]
    init: >-
      pg_basebackup -D {dir} --write-recovery-conf --checkpoint=fast --no-sync
      -d postgres://postgres@{primary1.address}?application_name={node}

# A driver that gets no URL reads the PG variables. Without them, it would use the server on port 5432.
appEnv: &variables
  # SQLAlchemy refuses the shorter postgres://.
  DATABASE_URL: postgresql://postgres:{password}@{primary1.address}/postgres
  PGHOST: 127.0.0.1
  PGPORT: "{primary1.proxy-port}"
  PGUSER: postgres
  PGPASSWORD: "{password}"
  PGDATABASE: postgres

when:
  replicas=0:
    services:
      primary:
        <<: *primary
        command: >-
          postgres -D {dir} -h 127.0.0.1 -p {port} -k ''
          -c dynamic_shared_memory_type=mmap -c shared_buffers=32MB -c deadlock_timeout=20ms
          -c synchronous_commit={settings.synchronous-commit}
  failover=on:
    x-server: &managed
      <<: *server
      command: >-
        node failover.mjs server -h 127.0.0.1 -p {port} -k ''
        -c dynamic_shared_memory_type=mmap -c shared_buffers=32MB
        -c wal_keep_size=128MB -c wal_retrieve_retry_interval=200ms -c deadlock_timeout=20ms
        -c synchronous_commit={settings.synchronous-commit}
        -c 'synchronous_standby_names=ANY 1 (*)'
      # All processes of the node get this signal, and failover.mjs shuts the server down. SIGINT would make
      # a backend acknowledge a commit that still waits for a replica.
      stopSignal: SIGHUP
    services:
      primary:
        <<: *managed
        ports: [client]
        init: >-
          sh -c 'echo "$PGPASSWORD" | initdb -D "$DSYS_DIR/data-0" -U postgres -E UTF8 --locale="$DSYS_SETTINGS_LOCALE"
          --no-sync -A trust ${PGPASSWORD:+-A scram-sha-256 --pwfile=/dev/stdin}'
      replica:
        <<: *managed
        ports: [client]
        count: "{settings.replicas}"
        dependsOn: [primary]
        init: >-
          pg_basebackup -D {dir}/data-0 --write-recovery-conf --checkpoint=fast --no-sync
          -d postgres://postgres@{primary1.address}?application_name={node}
      monitor:
        ports: []
        dependsOn: [replica]
        command: node failover.mjs monitor
        env: { PGPASSWORD: "{password}" }
        # It shares files with the servers, so it must run as the same user.
        allowRoot: false
    url: postgres://postgres:{password}@{leader.address}/postgres
    appEnv:
      <<: *variables
      DATABASE_URL: postgresql://postgres:{password}@{leader.address}/postgres
      PGPORT: "{leader.proxy-port}"

adapter: ./adapter.mjs
