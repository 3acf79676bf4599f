// A Sails service that has only blueprint routes.

const name = { type: 'string' };
const models = {
  post: { attributes: { name, tags: { collection: 'tag', via: 'posts', dominant: true } } },
  tag: { attributes: { name, posts: { collection: 'post', via: 'tags' } } },
};

require('sails').lift({
  appPath: __dirname,
  port: 8080,
  globals: false,
  hooks: { grunt: false, i18n: false, session: false, views: false },
  datastores: { default: { adapter: 'sails-postgresql', url: process.env.DATABASE_URL } },
  orm: { moduleDefinitions: { models } },
  models: {
    migrate: 'safe',
    archiveModelIdentity: false,
    attributes: { id: { type: 'number', autoIncrement: true } },
  },
});
