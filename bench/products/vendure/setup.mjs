// Creates the tables, and a shop with one product.

import vendure from '@vendure/core';
import config from './config.cjs';

config.dbConnectionOptions.synchronize = true;
config.apiOptions = { hostname: '127.0.0.1', port: 0 };
const app = await vendure.bootstrap(config);

const handler = {
  code: 'dummy-payment-handler',
  arguments: [{ name: 'automaticSettle', value: 'true' }],
};
await app.get(vendure.Populator).populateInitialData({
  defaultLanguage: 'en',
  defaultZone: 'Europe',
  countries: [{ name: 'Austria', code: 'AT', zone: 'Europe' }],
  taxRates: [{ name: 'Standard', percentage: 20 }],
  shippingMethods: [{ name: 'Post', price: 500 }],
  paymentMethods: [{ name: 'card', handler }],
});

const context = await app.get(vendure.RequestContextService).create({ apiType: 'admin' });
const translations = [{ languageCode: 'en', name: 'Mug', slug: 'mug', description: '' }];
const product = await app.get(vendure.ProductService).create(context, { translations });
const variant = { productId: product.id, sku: 'mug', price: 900, stockOnHand: 100, translations };
await app.get(vendure.ProductVariantService).create(context, [variant]);
await app.close();
