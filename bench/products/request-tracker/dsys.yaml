# Request Tracker on its standalone server. It discards its mail.
recipes: [postgres]
services:
  app:
    application: true
    init:
      - package/usr/sbin/rt-setup-database-5 --action init --skip-create
      - perl setup.pl
    command: >-
      package/usr/share/request-tracker5/libexec/rt-server
      --host 127.0.0.1 --port {port} --max-workers 2 --max-reqs-per-child 10000
    env:
      PERL5LIB: package/usr/share/request-tracker5/lib
      RT_SITE_CONFIG: "{dir}/RT_SiteConfig.pm"
    files:
      RT_SiteConfig.pm: |
        Set($rtname, 'example.test');
        Set($DatabaseType, 'Pg');
        Set($DatabaseHost, '127.0.0.1');
        Set($DatabasePort, {primary1.proxy-port});
        Set($DatabaseName, 'postgres');
        Set($DatabaseUser, 'postgres');
        Set($DatabasePassword, '{password}');
        Set($SendmailPath, '/bin/true');
        Set($LogToSyslog, undef);
        Set(%GnuPG, Enable => 0);
        Set(%SMIME, Enable => 0);
        1;
requests:
  command: sh happy-path.sh
  duration: 15m
