// The configuration of Vendure, which the server and the setup share.

process.env.VENDURE_DISABLE_TELEMETRY = 'true';
const { dummyPaymentHandler } = require('@vendure/core');

module.exports = {
  apiOptions: { port: 8080 },
  authOptions: { cookieOptions: { secret: 'test-secret' } },
  dbConnectionOptions: { type: 'postgres', url: process.env.DATABASE_URL },
  paymentOptions: { paymentMethodHandlers: [dummyPaymentHandler] },
};
