// Platformatic DB, with the REST and GraphQL routes that it derives from the schema.

import { create } from '@platformatic/db';

const app = await create(import.meta.dirname, {
  server: { hostname: '0.0.0.0', port: 8080 },
  db: { connectionString: process.env.DATABASE_URL, graphql: true, openapi: true },
  watch: false,
});
await app.start({ listen: true });
