// Starts Strapi with one content type, whose entries anyone may create.

process.env.NODE_ENV = 'production';
process.env.JWT_SECRET = 'test-secret';
process.env.STRAPI_TELEMETRY_DISABLED = 'true';
const { createStrapi, factories } = require('@strapi/strapi');

const uid = 'api::article.article';
const schema = {
  kind: 'collectionType',
  collectionName: 'articles',
  info: { singularName: 'article', pluralName: 'articles', displayName: 'Article' },
  options: { draftAndPublish: true },
  attributes: { title: { type: 'string', unique: true } },
};

const strapi = createStrapi();
strapi.get('apis').add('article', {
  contentTypes: { article: { schema } },
  controllers: { article: factories.createCoreController(uid) },
  services: { article: factories.createCoreService(uid) },
  routes: { article: factories.createCoreRouter(uid, { config: { create: { auth: false } } }) },
});

if (process.argv[2] === 'setup') strapi.load().then(() => process.exit());
else strapi.start();
