# Installs the servers.
need postgres redis-server cc curl
