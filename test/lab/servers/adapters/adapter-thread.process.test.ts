// Errors in the code of an adapter, which must not pass for errors of the server.

import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { singleService } from '../../../../src/foundation/wire/server-facts.ts';
import { withAdapter } from '../../../../src/lab/servers/adapters/adapter-thread.ts';

test.each([
  ['adapter.mjs', 'export default'],
  ['adapter.cjs', 'module.exports ='],
])('a TypeError in %s is a bug of the adapter, with its line', async (name, exported) => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'dsys adapter-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, name);
  writeFileSync(path, `${exported} {\n  open: (node) => node.missing.port,\n};\n`);
  const servers = singleService({ command: ['server'], count: 1 }, { directory, env: {} });
  const node = { name: 'node1', service: 'node', address: '', addresses: {}, url: null };
  const bug = await withAdapter(
    { ...servers, adapter: { path, project: directory } },
    async ({ thread }) => {
      await thread.request({ kind: 'open', client: 1, node, nodes: [node] }, 60_000);
      return thread.bug;
    },
  );
  expect(bug).toContain(`(${name}, line 2)`);
});
