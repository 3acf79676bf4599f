// Copied into a project by examples.mjs. Real clients send the requests of a path, real SDKs call outside
// hosts, and real mocks get a warning.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { mock } from 'node:test';
import axios from 'axios';
import { simulate } from 'dsys/sim';
import got from 'got';
import { getResponse, http } from 'msw';
import { setupServer } from 'msw/node';
import { SMTPServer } from 'smtp-server';

writeFileSync(
  'uploads.mjs',
  `import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
  import express from 'express';
  import nodemailer from 'nodemailer';
  const s3 = new S3Client({ region: 'us-east-1', credentials: { accessKeyId: 'a', secretAccessKey: 'b' } });
  const mail = nodemailer.createTransport('smtp://smtp.mail.test:587');
  const send = () => mail.sendMail({ from: 'a@mail.test', to: 'b@mail.test', subject: 'Hi', text: 'Hi' });
  const store = () => s3.send(new PutObjectCommand({ Bucket: 'files', Key: 'a', Body: 'text' }));
  express()
    .post('/store', (_, response) => store().then(() => response.end()))
    .post('/send', (_, response) => send().catch(send).then(() => response.end()))
    .post('/forget', (_, response) => send().catch(() => {}).then(() => response.end()))
    .listen(80);`,
);

const bucket = 'files.s3.us-east-1.amazonaws.com';
const handlers = [http.put(`https://${bucket}/:key`, () => new Response())];
const onData = (mail, _, done) => mail.resume().on('end', done);
const smtp = () =>
  new SMTPServer({ authOptional: true, hideSTARTTLS: true, disableReverseLookup: true, onData })
    .on('error', () => undefined)
    .listen(587);
const options = {
  postgres: true,
  requests: true,
  programs: { api: { file: './uploads.mjs' }, 'smtp.mail.test': smtp },
  reliable: ['smtp.mail.test'],
  hosts: { [bucket]: (request) => getResponse(handlers, request) },
};
const stderr = mock.method(process.stderr, 'write');
const countWarnings = () =>
  stderr.mock.calls.filter((call) => /mocked calls/.test(call.arguments[0])).length;

const error = await simulate(options, async () => {
  await axios.postForm(
    'http://api/store',
    { file: Buffer.from('text') },
    { timeout: 1000, proxy: false },
  );
  await got.post('http://api/send', { json: {}, timeout: { request: 1000 } });
  await got.post('http://api/forget');
}).catch((failure) => failure);
console.log(error.message);
assert.deepEqual(
  error.details.requests.map(({ faults, failures }) => [faults > 0, ...failures]),
  [[true], [true], [true, 'POST /forget reports success, but has no effect']],
);
assert.equal(countWarnings(), 0);

const idle = () => simulate({ seeds: 1, faults: [] }, ({ sleep }) => sleep(1));
const server = setupServer();
server.listen();
await idle();
server.close();
await idle();
assert.equal(countWarnings(), 1);
await import('nock');
await idle();
assert.equal(countWarnings(), 2);
