// A Feathers service whose methods run in the transaction hooks of its Knex adapter.

import { feathers } from '@feathersjs/feathers';
import { KnexService, transaction } from '@feathersjs/knex';
import { bodyParser, errorHandler, koa, rest } from '@feathersjs/koa';
import knex from 'knex';

const Model = knex({ client: 'pg', connection: process.env.DATABASE_URL });
const app = koa(feathers());
app.use(errorHandler()).use(bodyParser()).configure(rest());
app.use('messages', new KnexService({ Model, name: 'messages' }));
app.service('messages').hooks({
  before: { all: [transaction.start()] },
  after: { all: [transaction.end()] },
  error: { all: [transaction.rollback()] },
});
await app.listen(8080);
