// Auth.js: one new user logs in with OAuth, and another with a link from an email.

import { text } from 'node:stream/consumers';
import { simulate } from 'dsys/sim';
import { SMTPServer } from 'smtp-server';
import { clientOf } from '../client.mjs';

let lastLink;

function onData(stream, _session, done) {
  text(stream).then((mail) => {
    [lastLink] = mail
      .replaceAll('=\r\n', '')
      .replaceAll('=3D', '=')
      .match(/http:\S+/);
    done();
  }, done);
}

function smtp() {
  const options = { authOptional: true, hideSTARTTLS: true, disableReverseLookup: true, onData };
  new SMTPServer(options).on('error', () => {}).listen(587);
}

// It accepts a code twice, so a repeated callback stands for a second login of the same person.
function oauth({ url }) {
  return url.endsWith('/token')
    ? Response.json({ access_token: crypto.randomUUID(), token_type: 'bearer' })
    : Response.json({ id: '7', name: 'Ann', email: 'ann@mail.test' });
}

async function beginLogin(provider, fields) {
  const send = clientOf('http://api:8080');
  const { csrfToken } = await send('GET', '/auth/csrf');
  await send('POST', `/auth/signin/${provider}`, new URLSearchParams({ csrfToken, ...fields }));
  return send;
}

const options = {
  postgres: { setup: './schema.sql' },
  programs: { api: { file: './app.mjs' }, 'mail.test': smtp },
  reliable: ['mail.test'],
  hosts: { 'oauth.test': oauth },
  requests: true,
};

await simulate(options, async ({ withoutFaults }) => {
  const ann = await withoutFaults(() => beginLogin('oauth'));
  await ann('GET', '/auth/callback/oauth?code=test-code');
  const bob = await beginLogin('nodemailer', { email: 'bob@mail.test' });
  await bob('GET', lastLink);
});
