// Tests the rules themselves: for each rule there are files that violate it in one way, and files
// that must pass. A rule without these examples fails the first test.

import { describe, expect, it } from 'vitest';
import { type RuleName, rules } from './rules.ts';
import { treeOf } from './source.ts';

type Files = Readonly<Record<string, string>>;

interface Proof {
  readonly breaks: readonly Files[];
  readonly passes: readonly Files[];
}

const lines = (count: number): string => '\n'.repeat(count);
const model = 'src/core/model/ids.ts';

const proofs: Readonly<Record<RuleName, Proof>> = {
  'a layer imports only the layers before it, and core imports nothing else': {
    breaks: [
      { [model]: "import { readFileSync } from 'node:fs';" },
      { [model]: "import { readFileSync } from 'fs';" },
      { [model]: "import hash from 'murmurhash';" },
      { [model]: "import type { A } from '../../foundation/errors.ts';" },
      { 'src/database/a.ts': "export { a } from '../harness/a.ts';" },
      { 'src/harness/a.ts': "const a = await import('../ui/a.ts');" },
      { 'src/simulation/a.ts': "type A = import('../harness/a.ts').A;" },
      { 'src/ui/a.ts': "import { a } from '../../commands/up.ts';" },
      { 'src/eighth/a.ts': "import { a } from '../foundation/errors.ts';" },
      { 'src/ui/a.ts': "import { a } from '../../test/tidy/layers.ts';" },
    ],
    passes: [
      { 'src/core/raft/log.ts': "import { a } from '../model/ids.ts';" },
      { 'src/database/a.ts': "import { a } from 'node:fs'; import z from 'zeromq';" },
      { 'src/harness/a.ts': "import { a } from '../core/a.ts'; import { b } from './b/b.ts';" },
      { 'commands/up.ts': "import { a } from '../src/ui/a.ts';" },
      { 'test/core/a.test.ts': "import { a } from '../../src/ui/a.ts';" },
    ],
  },
  'a folder of an ordered layer imports only the folders before it': {
    breaks: [
      { 'src/simulation/files/node/a.ts': "import { a } from '../../runtime/a.ts';" },
      { 'src/simulation/search/a.ts': "import type { A } from '../cluster/plans/a.ts';" },
      { 'src/simulation/files/a.ts': "import { a } from '../unlisted/a.ts';" },
    ],
    passes: [
      { 'src/simulation/runtime/a.ts': "import { a } from '../files/node/a.ts';" },
      { 'src/simulation/files/node/a.ts': "import { a } from '../a.ts';" },
      { 'src/simulation/guest/a.ts': "import { a } from '../../foundation/a.ts';" },
    ],
  },
  'the harness imports the simulator only for simulations': {
    breaks: [
      { 'src/harness/requests/a.ts': "import { a } from '../../simulation/a.ts';" },
      { 'src/harness/maelstrom/a.ts': "import type { A } from '../../simulation/a.ts';" },
    ],
    passes: [
      { 'src/harness/requests/a.ts': "import { a } from '../../verification/a.ts';" },
      { 'src/harness/maelstrom/simulated/a.ts': "import { a } from '../../../simulation/a.ts';" },
      { 'src/ui/a.ts': "import { a } from '../simulation/a.ts';" },
    ],
  },
  'only one file outside the Redis gateway imports its stored format': {
    breaks: [
      { 'src/cluster/data/a.ts': "import { a } from '../../redis/storage/a.ts';" },
      { 'commands/a.ts': "import type { A } from '../src/redis/storage/a.ts';" },
    ],
    passes: [
      { 'src/cluster/data/user-entries.ts': "import { a } from '../../redis/storage/a.ts';" },
      { 'src/redis/a.ts': "import { a } from './storage/a.ts';" },
      { 'src/cluster/a.ts': "import { a } from '../redis/a.ts';" },
      { 'test/a.ts': "import { a } from '../src/redis/storage/a.ts';" },
    ],
  },
  'a relative import names an existing file with its extension': {
    breaks: [
      { 'src/errors.ts': "import { a } from './gone.ts';" },
      { 'src/errors.ts': "import { a } from './there';", 'src/there.ts': '' },
      { 'src/errors.ts': "import { a } from './there.js';", 'src/there.ts': '' },
    ],
    passes: [{ 'src/errors.ts': "import { a } from './there.ts';", 'src/there.ts': '' }],
  },
  'imports of Node modules have the prefix node:': {
    breaks: [
      { 'src/database/node/main.ts': "import { a } from 'fs';" },
      { 'src/database/node/main.ts': "import { a } from 'fs/promises';" },
    ],
    passes: [
      { 'src/database/node/main.ts': "import { a } from 'node:fs'; import { b } from 'zeromq';" },
    ],
  },
  'there are no re-exports': {
    breaks: [
      { 'src/core/raft/index.ts': 'export const a = 1;' },
      { 'src/core/raft/raft.ts': "export * from './log.ts';" },
      { 'src/core/raft/raft.ts': "export type { Log } from './log.ts';" },
    ],
    passes: [{ 'src/database/client/connect.ts': "export type { Log } from './log.ts';" }],
  },
  'core uses no time, randomness, promises or process': {
    breaks: [
      { [model]: 'const a = Date.now();' },
      { [model]: 'const a = new Date();' },
      { [model]: 'const a = Math.random();' },
      { [model]: 'type A = Promise<void>;' },
      { [model]: 'async function a() {}' },
      { [model]: 'const a = async () => {};' },
      { [model]: 'await something;' },
      { [model]: 'const a = performance.now();' },
      { [model]: 'setTimeout(a, 1);' },
      { [model]: 'const a = process.env;' },
      { [model]: 'const a = Buffer.from(b);' },
      { [model]: 'console.log(1);' },
      { [model]: 'const a = b.localeCompare(c);' },
      { [model]: 'const a = b.toLocaleString();' },
      { [model]: 'const a = globalThis.x;' },
    ],
    passes: [
      { [model]: 'const a = row.process; const b = { Date: 1 }; interface C { Buffer: 1 }' },
      {
        [model]:
          "// Date.now() in a comment\nconst a = 'await Date.now()'; const b = Math.max(1, 2);",
      },
      { 'src/database/node/main.ts': 'const a = Date.now();' },
    ],
  },
  'a file has at most 600 lines': {
    breaks: [{ 'src/a.ts': lines(601) }, { 'test/a.test.ts': lines(601) }],
    passes: [{ 'src/a.ts': lines(600) }],
  },
  'a line has at most 110 columns': {
    breaks: [{ 'src/a.ts': `// ${'x'.repeat(108)}` }],
    passes: [
      { 'src/a.ts': `// ${'é'.repeat(107)}` },
      { 'test/a.test.ts': `it('${'x'.repeat(120)}', () => {});` },
    ],
  },
  'a function has at most 70 lines': {
    breaks: [
      { 'src/a.ts': `function a() {${lines(70)}}` },
      { 'src/a.ts': `const a = () => {${lines(70)}};` },
      { 'src/a.ts': `class A {\n  run() {${lines(70)}}\n}` },
    ],
    passes: [
      { 'src/a.ts': `function a() {${lines(69)}}` },
      { 'test/a.test.ts': `describe('a', () => {${lines(100)}});` },
    ],
  },
  'a function has at most four parameters, and a constructor seven': {
    breaks: [
      { 'src/a.ts': 'function a(b: 1, c: 1, d: 1, e: 1, f: 1) {}' },
      { 'src/a.ts': 'class A { constructor(b, c, d, e, f, g, h, i) {} }' },
    ],
    passes: [
      { 'src/a.ts': 'function a(b: 1, c: 1, d: 1, e: 1) {} const e = ({ f, g, h, i, j }) => 1;' },
      { 'src/a.ts': 'class A { constructor(b, c, d, e, f, g, h) {} }' },
    ],
  },
  'run() of a command has less than 25 lines': {
    breaks: [
      { 'commands/put.ts': `export default class Put {\n  async execute() {${lines(24)}}\n}` },
      { 'commands/up.ts': `export default class Up {\n  async run() {${lines(24)}}\n}` },
    ],
    passes: [
      { 'commands/up.ts': `export default class Up {\n  async run() {${lines(23)}}\n}` },
      { 'src/a.ts': `function run() {${lines(40)}}` },
    ],
  },
  'no catch block is empty': {
    breaks: [
      { 'src/a.ts': 'try { a(); } catch {}' },
      { 'src/a.ts': 'try { a(); } catch (error) { /* it happens */ }' },
      { 'test/a.test.ts': 'a().catch(() => {});' },
    ],
    passes: [
      { 'src/a.ts': 'try { a(); } catch { count += 1; } b().catch((error) => { log(error); });' },
    ],
  },
  'only bin/ and the main file of a node exit or listen to signals': {
    breaks: [
      { 'src/foundation/home/home.ts': 'process.exit(1);' },
      { 'commands/up.ts': "process.on('SIGINT', stop);" },
      { 'src/database/client/link.ts': "process.once('SIGTERM', stop);" },
    ],
    passes: [
      { 'bin/dsys.js': '#!/usr/bin/env node\nprocess.exit(1);' },
      { 'src/database/node/main.ts': "process.on('SIGTERM', stop); process.exit(0);" },
      { 'src/foundation/home/home.ts': "process.kill(pid, 'SIGTERM'); process.exitCode = 1;" },
    ],
  },
  'only commands have default exports': {
    breaks: [{ 'src/a.ts': 'export default class A {}' }],
    passes: [
      { 'commands/up.ts': 'export default class Up {}' },
      { 'test/vitest.config.ts': 'export default {};' },
    ],
  },
  'private members are #private': {
    breaks: [
      { 'src/a.ts': 'class A { private b = 1; }' },
      { 'src/a.ts': 'class A { protected b() {} }' },
      { 'src/a.ts': 'class A { constructor(private readonly b: number) {} }' },
    ],
    passes: [{ 'src/a.ts': 'class A { #b = 1; readonly c = 2; private constructor() {} }' }],
  },
  'there are no enums or namespaces': {
    breaks: [{ 'src/a.ts': 'enum A { B }' }, { 'src/a.ts': 'namespace A { export const b = 1; }' }],
    passes: [{ 'src/a.ts': "type A = 'b' | 'c';" }],
  },
  'declarations and properties are not packed to save lines': {
    breaks: [
      { 'src/a.ts': 'const [a, b] = [c, d];' },
      { 'src/a.ts': 'const a = { ...{ b, c } };' },
    ],
    passes: [{ 'src/a.ts': 'const [a] = [...b]; const c = { ...(a && { b }) };' }],
  },
  'programs do not read the sentences that dsys writes': {
    breaks: [
      { 'src/a.ts': "if (error.message === 'no') b();" },
      { 'src/a.ts': "if (error.message.includes('no')) b();" },
      { 'src/a.ts': "if ('no' !== error?.message) b();" },
      { 'src/a.ts': "const a = hint.replace('start', 'resume');" },
      { 'src/a.ts': 'if (/^partition /.test(fault.summary)) b();' },
      { 'commands/a.ts': 'const [, node] = /node(.)/.exec(sentence) ?? [];' },
    ],
    passes: [
      { 'src/a.ts': "if (error.code === 'ENOENT') b(error.message);" },
      { 'src/a.ts': "if (error.hint === '' || message === null) b();" },
      { 'src/database/etcd/a.ts': 'if (/no leader/.test(error.message)) b();' },
    ],
  },
  'commands in hints are data': {
    breaks: [
      { 'src/ui/a.ts': "usageError('no', 'try dsys up --nodes 3');" },
      { 'src/a.ts': "const a = { hint: 'start it: dsys up' };" },
      { 'src/a.ts': "const a = { hint: b ? 'see dsys status' : '' };" },
    ],
    passes: [
      { 'src/a.ts': 'const a = { hint: dsys`up --nodes 3` };' },
      { 'src/a.ts': "const a = { hint: 'dsys needs etcd 3.4 or newer' };" },
    ],
  },
  'fast tests do not sleep': {
    breaks: [
      { 'test/a.test.ts': 'setTimeout(done, 10);' },
      { 'test/a.test.ts': 'await new Promise((resolve) => setTimeout(resolve, 10));' },
      { 'test/a.test.ts': "import { setTimeout as sleep } from 'node:timers/promises';" },
      { 'test/a.sim.test.ts': 'promisify(setTimeout);' },
    ],
    passes: [
      { 'test/a.process.test.ts': 'setTimeout(done, 10);' },
      { 'test/a.test.ts': 'vi.useFakeTimers(); const a = { timer: 1 };' },
    ],
  },
  'clients wait in real time': {
    breaks: [
      { 'src/database/client/a.ts': 'const a = Date.now();' },
      { 'src/cluster/a.ts': 'const a = new Date().toISOString();' },
      { 'src/harness/testing/a.ts': 'setTimeout(done, 10);' },
    ],
    passes: [
      {
        'src/database/client/a.ts':
          "import { setTimeout } from '../real-time.ts'; setTimeout(a, 1);",
      },
      { 'src/cluster/a.ts': 'const a = new Date(since);' },
      { 'src/database/node/a.ts': 'const a = Date.now();' },
    ],
  },
  'no test is skipped or runs alone': {
    breaks: [
      { 'test/a.test.ts': "it.only('a', b);" },
      { 'test/a.test.ts': "describe.skip('a', b);" },
      { 'test/a.test.ts': "test.todo('a');" },
    ],
    passes: [{ 'test/a.test.ts': "it('a', b); it.each([1])('c', d);" }],
  },
  'file names are kebab-case and do not repeat the folder': {
    breaks: [
      { 'src/core/raft/raft-log.ts': '' },
      { 'src/core/raftLog.ts': '' },
      { 'src/Core/log.ts': '' },
    ],
    passes: [{ 'src/core/raft/raft.ts': '' }, { 'test/core/raft/log.process.test.ts': '' }],
  },
  'a file starts with a comment about its purpose': {
    breaks: [
      { 'src/a.ts': 'export const a = 1;' },
      { 'src/a.ts': '// a\nexport const a = 1;' },
      { 'bin/dsys.js': '#!/usr/bin/env node\nrun();' },
    ],
    passes: [
      { 'src/a.ts': '// What this file is.\nexport const a = 1;' },
      { 'bin/dsys.js': '#!/usr/bin/env node\n// The command line.\nrun();' },
    ],
  },
  'there are no open tasks and no suppressed warnings': {
    breaks: [
      { 'src/a.ts': `// ${'TO'}${'DO'}: later` },
      { 'test/a.test.ts': `/* ${'FIX'}${'ME'} */` },
      { 'src/a.ts': `// ${'biome'}-${'ignore'} lint: no` },
      { 'src/a.ts': `// @ts-${'ignore'}` },
      { 'src/a.ts': `// @ts-${'expect-error'}` },
    ],
    passes: [{ 'src/a.ts': '// Nothing to do here.' }],
  },
  'there is no commented-out code': {
    breaks: [{ 'src/a.ts': '// const a = 1;' }, { 'src/a.ts': '//   if (a > b) {' }],
    passes: [{ 'src/a.ts': '// if the peer is gone, wait; then retry\n// return what was read' }],
  },
  'comments name only files that exist': {
    breaks: [{ 'src/core/a.ts': '// See log.ts.' }, { 'src/b.ts': '/** As in core/b.ts. */' }],
    passes: [{ 'src/core/a.ts': '// See core/a.ts and a.ts, and *.test.ts files.' }],
  },
  'there are no paths of a particular machine': {
    breaks: [
      { 'src/a.ts': "const a = '/home/somebody/x';" },
      { 'bench/a.ts': 'const a = `/Users/x`;' },
    ],
    passes: [{ 'src/a.ts': "const a = '/proc/self/stat';" }],
  },
};

describe('the rules', () => {
  it('have at least one example each that violates them and one that passes', () => {
    expect(Object.keys(proofs).sort()).toEqual(Object.keys(rules).sort());
  });

  for (const [sentence, { breaks, passes }] of Object.entries(proofs)) {
    const rule = rules[sentence as RuleName];

    it(`${sentence}: finds each violation once, with its file and line`, () => {
      for (const files of breaks) {
        const found = rule(treeOf(files));
        expect(found, JSON.stringify(files)).toHaveLength(1);
        expect(Object.keys(files)).toContain(found[0]?.file);
        expect(found[0]?.line).toBeGreaterThan(0);
        expect(found[0]?.message.length).toBeGreaterThan(10);
      }
    });

    it(`${sentence}: accepts correct files`, () => {
      for (const files of passes) expect(rule(treeOf(files)), JSON.stringify(files)).toEqual([]);
    });
  }

  it('fail for a file that cannot be parsed', () => {
    expect(() => treeOf({ 'src/a.ts': 'const = ;' })).toThrow('cannot parse src/a.ts');
  });
});
