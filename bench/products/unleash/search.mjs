// Creates a feature flag, and enables it.

import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: () => execSync('node app.cjs migrate') };
const programs = { api: { file: './app.cjs' } };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  const features = '/api/admin/projects/default/features';
  await send('POST', features, { name: 'search' });
  await send('POST', `${features}/search/environments/development/on`, {});
});
