// The configuration of Medusa, without its dashboard.

const { defineConfig } = require('@medusajs/framework/utils');

module.exports = defineConfig({
  admin: { disable: true },
  projectConfig: {
    databaseUrl: process.env.DATABASE_URL,
    // Medusa demands TLS unless the URL names localhost, but the server of a setup has none.
    databaseDriverOptions: { connection: { ssl: false } },
    http: { jwtSecret: 'test-secret', cookieSecret: 'test-secret' },
  },
});
