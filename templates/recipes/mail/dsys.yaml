# yaml-language-server: $schema=../../dsys.schema.json
# An SMTP server that accepts mail for any NAME@DOMAIN, with any password or none, and delivers nothing.
# It comes with dsys.

services:
  mail:
    ports: [smtp, http]
    command: "{mail-sink} {port.smtp} {port.http}"
    url: smtp://{address}

appEnv:
  SMTP_HOST: 127.0.0.1
  SMTP_PORT: "{mail1.proxy-port}"
  # A GET returns the mails as JSON. Add ?to=ADDRESS to filter them, and ?wait=1 to wait for the first.
  MAIL_URL: http://{mail1.address.http}

adapter: ./adapter.mjs
