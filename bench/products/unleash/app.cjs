// Unleash without authentication. With the argument `migrate`, it only prepares its database.

const isSetup = process.argv[2] === 'migrate';

require('unleash-server')
  .start({
    db: { ssl: false, disableMigration: !isSetup },
    server: isSetup ? { host: '127.0.0.1', port: 0 } : { port: 8080 },
    authentication: { type: 'none' },
    versionCheck: { enable: false },
    telemetry: false,
    disableScheduler: isSetup,
  })
  .then(() => isSetup && process.exit());
