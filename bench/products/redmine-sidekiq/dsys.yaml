# Redmine runs on Puma, and Sidekiq sends its mail.
recipes: [postgres, redis, mail]
setup:
  - /usr/bin/ruby -C app bin/rake db:migrate
  - /usr/bin/ruby -C app bin/rails runner ../setup.rb
appEnv:
  RAILS_ENV: production
  SECRET_KEY_BASE: test-only
services:
  web:
    application: true
    command: /usr/bin/ruby -C app -r bundler/setup /usr/bin/puma --bind tcp://127.0.0.1:{port}
  worker:
    application: true
    ports: []
    command: /usr/bin/ruby -C app -r bundler/setup /usr/bin/sidekiq -c 2 -q mailers -q default
requests:
  command: sh happy-path.sh
