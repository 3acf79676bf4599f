# Miniflux migrates its database and creates the administrator when it starts. It fetches no feeds.
recipes: [postgres]
services:
  app:
    application: true
    # With PORT, it would listen on all interfaces.
    command: env -u PORT package/usr/bin/miniflux
    ready: GET /healthcheck
    env:
      LISTEN_ADDR: 127.0.0.1:{port}
      PGSSLMODE: disable
      RUN_MIGRATIONS: "1"
      CREATE_ADMIN: "1"
      ADMIN_USERNAME: ann
      ADMIN_PASSWORD: test-only-1
      DISABLE_SCHEDULER_SERVICE: "1"
requests:
  command: sh happy-path.sh
