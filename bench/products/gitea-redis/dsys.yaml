# Gitea keeps its queues in Redis, and mails a link to each new user. Its workers are in the same process.
# A limit in its memory stops the mail of a repeated sign-up, so some runs need a restart.
recipes: [postgres, redis, mail]
services:
  app:
    application: true
    allowRoot: false
    init:
      - env/bin/gitea migrate --config {dir}/app.ini
      - >
        env/bin/gitea admin user create --config {dir}/app.ini
        --admin --username ann --email ann@example.test --password test-only-1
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
        [queue]
        TYPE = redis
        CONN_STR = redis://default:{password}@{redis1.address}/0
        [mailer]
        ENABLED = true
        PROTOCOL = smtp
        SMTP_ADDR = 127.0.0.1
        SMTP_PORT = {mail1.proxy-port}
        FROM = gitea@example.test
        [service]
        REGISTER_EMAIL_CONFIRM = true
        [security]
        INSTALL_LOCK = true
        [cron.update_checker]
        ENABLED = false
requests:
  command: sh happy-path.sh
