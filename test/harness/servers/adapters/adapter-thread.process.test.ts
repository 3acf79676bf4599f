// Errors in the code of an adapter, which must not pass for errors of the server.

import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { singleService } from '../../../../src/foundation/wire/server-facts.ts';
import { withAdapter } from '../../../../src/harness/servers/adapters/adapter-thread.ts';

/** Lets this adapter open a client. */
async function open(name: string, source: string, destinations: readonly string[] = []) {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'dsys adapter-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, name);
  writeFileSync(path, source);
  const servers = singleService({ command: ['server'], count: 1 }, { directory, env: {} });
  const node = { name: 'node1', service: 'node', address: '', addresses: {}, url: null };
  return withAdapter({ ...servers, adapter: { path, project: directory } }, async ({ thread }) => {
    const outcome = await thread.request(
      { kind: 'open', client: 1, node, nodes: [node], destinations },
      60_000,
    );
    return { outcome, bug: thread.bug };
  });
}

const bugOf = async (...given: Parameters<typeof open>) => (await open(...given)).bug;

test.each([
  ['adapter.mjs', 'export default'],
  ['adapter.cjs', 'module.exports ='],
])('a TypeError in %s is a bug of the adapter, with its line', async (name, exported) => {
  const bug = await bugOf(name, `${exported} {\n  open: (node) => node.missing.port,\n};\n`);
  expect(bug).toContain(`(${name}, line 2)`);
});

test.each([
  ['fetch', `fetch('http://127.0.0.1:PORT')`],
  ['net', `once(net.connect(PORT, 'localhost').resume(), 'close')`],
  ['tls', `once(tls.connect({ port: PORT, host: '127.0.0.1' }), 'close')`],
])('%s reaches only the addresses that dsys has given the adapter', async (_, call) => {
  let connections = 0;
  const bystander = createServer((socket) => {
    connections += 1;
    socket
      .on('error', () => undefined)
      .end('HTTP/1.1 204 No Content\r\n\r\n')
      .resume();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void bystander.close());
  await once(bystander, 'listening');
  const { port } = bystander.address() as AddressInfo;
  const source = `import { once } from 'node:events';
    import net from 'node:net';
    import tls from 'node:tls';
    export default { open: () => ${call.replace('PORT', String(port))}.catch(() => null) };`;
  const another = `127.0.0.1:${port + 1}`;
  expect(await bugOf('adapter.mjs', source, [another])).toContain(`:${port}, which is no address`);
  expect(connections).toBe(0);
  expect(await bugOf('adapter.mjs', source, [`127.0.0.1:${port}`])).toBeNull();
  expect(connections).toBe(1);
});

test.each([
  [1, true],
  [2, false],
])(
  'an operation whose connection number %d is refused had no effect: %s',
  async (number, isRefused) => {
    const server = createServer((socket) => {
      server.close();
      socket.once('data', () => socket.end());
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    if (number === 1) server.close();
    const source = `import { once } from 'node:events';
    import net from 'node:net';
    const send = () => once(net.connect(${port}, '127.0.0.1').end('add').resume(), 'close');
    export default { open: () => send().then(send) };`;
    const { outcome } = await open('adapter.mjs', source, [`127.0.0.1:${port}`]);
    expect(outcome).toMatchObject({
      error: { message: expect.stringContaining('ECONNREFUSED'), isRefused },
    });
  },
);
