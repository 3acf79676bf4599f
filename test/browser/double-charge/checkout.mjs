// A client that repeats a request after an error. The test fails, which test/browser/failures.test.ts needs.

import assert from 'node:assert/strict';
import { simulate } from 'dsys/sim';

const programs = { payments: { file: './payments.mjs' } };
const charge = () => fetch('http://payments:8080/charge?order=7', { method: 'POST' });

await simulate({ seeds: 200, programs, faults: ['reset'] }, async ({ heal, finished }) => {
  await finished('payments');
  await charge().catch(charge);
  await heal();
  const charges = await (await fetch('http://payments:8080/charges')).text();
  assert.ok(Number(charges) < 2, 'the order was charged twice');
});
