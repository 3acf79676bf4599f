# Installs a wiki that anyone can edit, and that leaves its jobs to the job runner.
set -e
php /usr/share/mediawiki/maintenance/install.php --confpath "$DSYS_DIR" \
  --dbtype postgres --dbserver "$PGHOST" --dbport "$PGPORT" --dbname "$PGDATABASE" --dbuser "$PGUSER" \
  --server http://127.0.0.1 --scriptpath '' --skins Vector --pass test-only-1 Wiki Ann

cat >>"$DSYS_DIR/LocalSettings.php" <<'PHP'
$wgPingback = false;
$wgEnableEmail = false;
$wgJobRunRate = 0;
$wgRateLimits = [];
$wgCacheDirectory = __DIR__ . '/cache';
PHP
