# Installs Debian 12's MediaWiki 1.39.17, and stops the web server that it depends on.
need postgres cc curl jq
apt_install mediawiki php-cli php-pgsql
stop_service apache2
