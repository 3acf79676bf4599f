# Tryton with the worker that processes confirmed sales.
recipes: [postgres]
services:
  app:
    application: true
    files:
      password: test-only-1
      trytond.conf: |
        [web]
        listen = 127.0.0.1:{port}
        [database]
        uri = postgresql://postgres:{password}@{primary1.address}/
        path = {dir}
        [queue]
        worker = True
    env:
      TRYTOND_CONFIG: "{dir}/trytond.conf"
      TRYTONPASSFILE: "{dir}/password"
    init:
      - trytond-admin -d postgres --update sale --activate-dependencies --email ann@example.test
      - /usr/bin/python3 setup.py
    command: trytond -d postgres
  worker:
    application: true
    ports: []
    dependsOn: [app]
    command: trytond-worker -c {app1.dir}/trytond.conf -d postgres -n 1
requests:
  command: sh happy-path.sh
  duration: 20m
