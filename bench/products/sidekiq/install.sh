# Installs Debian's Sidekiq.
need postgres redis-server cc curl
apt_install ruby-sidekiq ruby-pg ruby-webrick
