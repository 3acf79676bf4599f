# Installs Redmine 5.0.4 and Sidekiq of Debian 12, and makes a copy of Redmine that mails through Sidekiq.
need postgres redis-server cc curl
as_root debconf-set-selections <<'ANSWERS'
redmine redmine/current-instances string
redmine redmine/instances/default/dbconfig-install boolean false
ANSWERS
apt_install redmine redmine-pgsql puma ruby-sidekiq

rm -rf app
cp -r /usr/share/redmine app
cd app
rm -f instances Gemfile.lock config/database.yml
mkdir -p instances/default/{config,files,log,tmp}
echo 'production: { adapter: postgresql }' >instances/default/config/database.yml
sed -i "s|/usr/share/redmine|$PWD|" Gemfile
printf 'gem "%s"\n' puma sidekiq >Gemfile.local
echo 'config.active_job.queue_adapter = :sidekiq' >config/additional_environment.rb
cat >instances/default/config/configuration.yml <<'YAML'
production:
  email_delivery:
    delivery_method: :smtp
    smtp_settings:
      address: <%= ENV["SMTP_HOST"] %>
      port: <%= ENV["SMTP_PORT"] %>
YAML
/usr/bin/bundle install --local --quiet
