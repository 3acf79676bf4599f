// Starts the server of Medusa.

// Medusa forks a process for its telemetry, which dsys would refuse.
require('node:child_process').fork = () => ({ unref() {} });

const app = require('express')();
const load = require('@medusajs/medusa/loaders/index').default;

load({ directory: __dirname, expressApp: app }).then(() => app.listen(8080));
