// Build step: makes everything in dist/ that the package contains. The imported steps write the bundles.
// This one adds the types of the library, and the licenses of the packages in the bundles.

import './bugs.ts';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packageRoot } from '../src/foundation/package.ts';
import { libraries, programInputs } from './bundle.ts';
import { licensesOf, termsOf } from './licenses.ts';
import { pageInputs } from './page.ts';

const root = packageRoot();
/** The interpreter of Redis scripts. `imports` in package.json says where the gateway finds it. */
const lua = 'node_modules/wasmoon-lua5.1/dist/liblua5.1.wasm';
const inputs = [...programInputs, ...pageInputs, lua];

/** Only the declarations that the exports refer to. */
function copyTypes(): void {
  const modules = new Set(libraries);
  for (const name of modules) {
    const file = join(root, `dist/src/${name}.d.ts`);
    cpSync(file, join(root, `dist/lib/${name}.d.ts`));
    const imports = readFileSync(file, 'utf8').matchAll(
      /(?:from |import[ (])['"](\.[^'"]+)\.[jt]s['"]/g,
    );
    for (const [, path = ''] of imports) modules.add(join(dirname(name), path));
  }
}

function writeLicenses(): void {
  const sodium = readFileSync(join(root, '.build/notices/libsodium.txt'), 'utf8').trim();
  const embedded = [
    `Lua 5.1 (MIT), in wasmoon-lua5.1\n\nCopyright (C) 1994-2012 Lua.org, PUC-Rio\n\n${termsOf('MIT')}`,
    `libsodium (ISC), in the addons of zeromq\n\n${sodium}`,
  ];
  writeFileSync(join(root, 'dist/licenses.txt'), licensesOf('dsys', inputs, embedded));
}

cpSync(join(root, lua), join(root, 'dist/packages/lua.wasm'));
copyTypes();
writeLicenses();
