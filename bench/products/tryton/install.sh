# Installs Debian 12's Tryton 6.0.29 with its sales module.
need postgres cc curl jq psycopg2
apt_install tryton-server tryton-modules-sale
for service in tryton-server tryton-server-worker tryton-server-cron; do stop_service "$service"; done
