// The server of the recipe `mail`. It keeps the mails that it accepts in memory, and lists them over HTTP.

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createListener, type Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { domainToASCII } from 'node:url';
import { SMTPServer } from 'smtp-server';
import { host } from '../../cluster/services/placeholders.ts';
import { waitUntil } from '../../cluster/wait-until.ts';
import { isFromOwner } from '../../foundation/peer-user.ts';
import { formatDuration } from '../../foundation/units.ts';
import { decodeMail, type Mail } from '../../verification/requests/runs/mail.ts';
import { listLinks } from './links.ts';

const mailBytesMax = 25 << 20;
const mailsMax = 1000;
const waitMsMax = 20_000;
const [smtpPort, httpPort] = process.argv.slice(2).map(Number);
const mails: Awaited<ReturnType<typeof describe>>[] = [];

async function describe(mail: Mail) {
  const { from = '', subject = '', body: text = '', html = '' } = await decodeMail(mail);
  return { to: mail.to, from, subject, text, html, links: listLinks(text, html) };
}

/** smtp-server decodes a domain such as xn--bcher-kva.example, so both spellings must find its mail. */
function normalized(address: string): string {
  return address.toLowerCase().replace(/(?<=@)[^@]+$/, (domain) => domainToASCII(domain) || domain);
}

async function respond(query: URLSearchParams, response: ServerResponse): Promise<void> {
  const { to, wait = '0', ...others } = Object.fromEntries(query);
  const send = (status: number, body: object) =>
    void response
      .writeHead(status, { 'content-type': 'application/json' })
      .end(`${JSON.stringify(body)}\n`);
  if (!/^\d+$/.test(wait) || Object.keys(others).length > 0)
    return send(400, { error: 'the parameters are to=ADDRESS and wait=COUNT' });
  const isWanted = (address: string) => to === undefined || normalized(address) === normalized(to);
  const ask = () => {
    const found = mails.filter((mail) => mail.to.some(isWanted));
    return found.length < Number(wait) ? null : found;
  };
  const found = await waitUntil({ ask, everyMs: 20, timeoutMs: waitMsMax });
  send(
    found ? 200 : 404,
    found ?? { error: `too few mails have arrived in ${formatDuration(waitMsMax)}` },
  );
}

// A plus sign belongs to an address, as in ann+test@shop.test, and does not stand for a space.
const http = createServer(({ url = '' }, response) =>
  respond(new URLSearchParams(url.split('?')[1]?.replaceAll('+', '%2B')), response),
);
await listen(http, httpPort);

const smtp = new SMTPServer({
  // The proxy of `--requests` must be able to read each command by itself.
  disabledCommands: ['STARTTLS'],
  hidePIPELINING: true,
  disableReverseLookup: true,
  authOptional: true,
  // Test addresses are often not valid on the Internet, such as ann@my_host.test.
  lenientAddressParsing: true,
  size: mailBytesMax,
  rejectOversized: true,
  onAuth: (_, __, done) => done(null, { user: 'anyone' }),
  onData(stream, { envelope }, done) {
    const to = envelope.rcptTo.map(({ address }) => address);
    const keep = async (bytes: Buffer) => {
      if (!stream.sizeExceeded && mails.push(await describe({ to, bytes })) > mailsMax)
        mails.shift();
      done();
    };
    buffer(stream).then(keep, done);
  },
});
// A client that resets its connection causes an error, which must not end the server.
smtp.on('error', ({ message }) => console.error(message));
await listen(smtp.server, smtpPort);

/** Mails hold links that log users in, so only this user may connect. Others get here through the proxy. */
function listen(server: Server, port: number | undefined): Promise<unknown> {
  const listener = createListener({ noDelay: true }, async (socket) => {
    socket.on('error', () => socket.destroy());
    if (await isFromOwner(socket)) server.emit('connection', socket);
    else socket.destroy();
  });
  return once(listener.listen(port, host), 'listening');
}
