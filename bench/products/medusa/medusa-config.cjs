// The configuration of Medusa, without its dashboard.

const { defineConfig } = require('@medusajs/framework/utils');

module.exports = defineConfig({
  admin: { disable: true },
  projectConfig: {
    databaseUrl: process.env.DATABASE_URL,
    http: { jwtSecret: 'test-secret', cookieSecret: 'test-secret' },
  },
});
