# Installs Debian 12's Redmine 5.0.4 without a database, and copies it to add an instance and Puma.
need postgres cc curl
as_root debconf-set-selections <<'ANSWERS'
redmine redmine/current-instances string
redmine redmine/instances/default/dbconfig-install boolean false
ANSWERS
apt_install redmine redmine-pgsql puma

rm -rf app
cp -r /usr/share/redmine app
cd app
rm -f instances Gemfile.lock config/database.yml
mkdir -p instances/default/{config,files,log,tmp}
echo 'production: { adapter: postgresql }' >instances/default/config/database.yml
sed -i "s|/usr/share/redmine|$PWD|" Gemfile
echo 'gem "puma"' >Gemfile.local
/usr/bin/bundle install --local --quiet
