# MediaWiki on PHP's built-in server, with its job runner.
recipes: [postgres]
services:
  app:
    application: true
    init: sh setup.sh
    command: php -S 127.0.0.1:{port} -t /usr/share/mediawiki
    env:
      MW_CONFIG_FILE: "{dir}/LocalSettings.php"
      PHP_CLI_SERVER_WORKERS: "2"
  worker:
    application: true
    ports: []
    dependsOn: [app]
    # With --type, it looks for jobs every second instead of every 15 seconds.
    command: php /usr/share/mediawiki/maintenance/runJobs.php --wait --type htmlCacheUpdate
    env:
      MW_CONFIG_FILE: "{app1.dir}/LocalSettings.php"
requests:
  command: sh happy-path.sh
  settle: 4s
  duration: 12m
