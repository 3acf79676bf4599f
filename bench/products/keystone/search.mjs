// Creates a person together with a task.

import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: './schema.sql' };
const programs = {
  api: {
    file: './node_modules/@keystone-6/core/bin/cli.js',
    args: ['start'],
    env: { NODE_ENV: 'production' },
  },
};

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:3000');
  const data = '{ name: "Ann", tasks: { create: [{ label: "Write" }] } }';
  await send('POST', '/api/graphql', { query: `mutation { createPerson(data: ${data}) { id } }` });
});
