// Starts the server of Vendure.

const config = require('./config.cjs');
require('@vendure/core').bootstrap(config);
