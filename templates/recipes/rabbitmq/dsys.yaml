# yaml-language-server: $schema=../../dsys.schema.json
# Three RabbitMQ nodes. The adapter needs the driver in the current project: npm install amqplib

services:
  node:
    count: 3
    ports: [client, peer]
    files:
      plugins: "[]."
      # Other nodes must know this secret. It is in a file, because every user can see arguments.
      .erlang.cookie: test{password}
      rabbitmq.conf: |
        listeners.tcp.1 = 127.0.0.1:{port.client}
        distribution.listener.interface = 127.0.0.1
        cluster_formation.peer_discovery_backend = classic_config
        cluster_formation.classic_config.nodes.1 = node1@localhost
        cluster_formation.classic_config.nodes.2 = node2@localhost
        cluster_formation.classic_config.nodes.3 = node3@localhost
        default_pass = guest{password}
        log.console = true
        log.console.use_colors = off
        log.file = false
      # Erlang nodes usually ask a daemon, epmd, for each other's ports. This module answers with those of the proxy.
      dsys_epmd.erl: |
        -module(dsys_epmd).
        -export([start_link/0, register_node/3, port_please/2, names/1]).
        start_link() -> ignore.
        register_node(_Name, _Port, _Family) -> {ok, -1}.
        names(_Host) -> {ok, []}.
        port_please(Name, _Host) ->
          case os:getenv("DSYS_" ++ string:uppercase(Name) ++ "_PROXY_PORT_PEER") of
            false -> noport;
            Port -> {port, list_to_integer(Port), 6}
          end.
      # The path becomes part of Erlang's arguments, and of patterns for file names.
      check-path.sh: |
        case $DSYS_DIR in *[][\"\'\\*?{}]*)
          echo "error: RabbitMQ cannot use a path with quotes, backslashes, brackets or wildcards: $DSYS_DIR"
          echo "set DSYS_HOME, or in a test TMPDIR, to a directory without them"
          exit 1
        esac
    init:
      - sh {dir}/check-path.sh
      - erlc -o {dir} {dir}/dsys_epmd.erl
    env:
      HOME: "{dir}"
      ERL_CRASH_DUMP_SECONDS: "0"
      # Erlang's idle threads would otherwise spin, and a node would notice a split only after a minute.
      ERL_AFLAGS: >-
        -start_epmd false -epmd_module dsys_epmd -pa "{dir}" -kernel inet_dist_use_interface {127,0,0,1}
        +S 1 +sbwt none +sbwtdcpu none +sbwtdio none -kernel net_ticktime 4
      RABBITMQ_NODENAME: "{node}@localhost"
      RABBITMQ_DIST_PORT: "{port.peer}"
      RABBITMQ_CONF_ENV_FILE: "{dir}/none"
      RABBITMQ_CONFIG_FILE: "{dir}/rabbitmq.conf"
      RABBITMQ_ENABLED_PLUGINS_FILE: "{dir}/plugins"
      RABBITMQ_MNESIA_BASE: "{dir}/data"
      RABBITMQ_LOG_BASE: "{dir}"
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -erl_epmd_port {port.peer}
    # Debian's /usr/sbin/rabbitmq-server would switch to the system's user and directories.
    command: sh -c 'PATH=/usr/lib/rabbitmq/bin:$PATH; exec rabbitmq-server'
    url: amqp://guest:guest{password}@{address}
    install: "install RabbitMQ: sudo apt install rabbitmq-server"

appEnv:
  AMQP_URL: "{url}"

adapter: ./adapter.mjs
