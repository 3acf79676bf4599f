// The configuration of Payload: posts with tags and drafts, which anyone may edit.

import { postgresAdapter } from '@payloadcms/db-postgres';
import { buildConfig } from 'payload';

const anyone = () => true;
const posts = {
  slug: 'posts',
  access: { read: anyone, create: anyone, update: anyone },
  versions: { drafts: true },
  fields: [
    { name: 'title', type: 'text', unique: true },
    { name: 'tags', type: 'text', hasMany: true },
  ],
};

export const config = buildConfig({
  secret: 'test-secret',
  telemetry: false,
  typescript: { autoGenerate: false },
  db: postgresAdapter({ pool: { connectionString: process.env.DATABASE_URL } }),
  collections: [posts],
});
