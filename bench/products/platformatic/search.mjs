// Creates and renames a book, and adds two reviews in one mutation.

import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: './schema.sql' };
const programs = { api: { file: './app.mjs' } };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  const { id } = await send('POST', '/books', { title: 'Draft' });
  await send('PUT', `/books/${id}`, { title: 'Emma' });
  const inputs = `[{ bookId: ${id}, stars: 4 }, { bookId: ${id}, stars: 5 }]`;
  await send('POST', '/graphql', { query: `mutation { insertReviews(inputs: ${inputs}) { id } }` });
});
