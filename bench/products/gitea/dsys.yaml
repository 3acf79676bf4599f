# Gitea keeps its repositories in {dir}, so that dsys restores them with the database.
recipes: [postgres]
services:
  app:
    application: true
    allowRoot: false
    init: sh setup.sh
    command: env/bin/gitea web --config {dir}/app.ini
    env:
      GITEA_WORK_DIR: "{dir}"
      HOME: "{dir}"
    files:
      app.ini: |
        [server]
        HTTP_ADDR = 127.0.0.1
        HTTP_PORT = {port}
        DISABLE_SSH = true
        OFFLINE_MODE = true
        [database]
        DB_TYPE = postgres
        HOST = {primary1.address}
        NAME = postgres
        USER = postgres
        PASSWD = {password}
        [security]
        INSTALL_LOCK = true
        [cron.update_checker]
        ENABLED = false
requests:
  command: sh happy-path.sh
