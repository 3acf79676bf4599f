# Redmine on Puma. It sends no mail unless it is configured to.
recipes: [postgres]
services:
  app:
    application: true
    init:
      - /usr/bin/ruby -C app bin/rake db:migrate
      - /usr/bin/ruby -C app bin/rails runner ../setup.rb
    command: /usr/bin/ruby -C app -r bundler/setup /usr/bin/puma --bind tcp://127.0.0.1:{port}
    env:
      RAILS_ENV: production
      SECRET_KEY_BASE: test-only
requests:
  command: sh happy-path.sh
