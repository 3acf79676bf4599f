# Installs Wagtail from conda-forge, and generates its starter site.
need postgres cc curl
micromamba create -y -q -p "$PWD/env" -c conda-forge wagtail=7.3.1 django-treebeard=4.8 psycopg
[ -d website ] || env/bin/wagtail start website
