// Build step: makes everything in dist/ that the package contains. The imported steps write the bundles.
// This one adds the types of the library, and the licenses of the packages in the bundles.

import './bugs.ts';
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packageRoot } from '../../src/home/package.ts';
import { libraries, programInputs } from './bundle.ts';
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
  const folders = inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  const notices = new Set([...new Set(folders)].map(noticeOf));
  notices.add('Lua 5.1 (MIT), in wasmoon-lua5.1\n\nCopyright (C) 1994-2012 Lua.org, PUC-Rio');
  const sections = ['dsys contains code of the following packages.', ...[...notices].sort()];
  writeFileSync(join(root, 'dist/licenses.txt'), `${sections.join(`\n\n${'='.repeat(80)}\n`)}\n`);
}

function noticeOf(folder: string): string {
  const { name, version, license = 'see below' } = JSON.parse(read(join(folder, 'package.json')));
  const texts = textsIn(folder, /^(licen[cs]e|notice|copying)/i);
  return [
    `${name} ${version} (${license})`,
    ...(texts.length > 0 ? texts : otherNotices(folder)),
  ].join('\n\n');
}

/** A package without a license file has its terms at the end of its README, or at the top of its code. */
function otherNotices(folder: string): ReadonlySet<string> {
  const sources = inputs.filter((file) => file.startsWith(`${folder}/`)).map(read);
  return new Set([
    ...textsIn(folder, /^readme/i).flatMap((text) => /^#* *licen[cs]e.*/ims.exec(text) ?? []),
    ...sources.flatMap((text) => /^\/\/ Copyright.*(?:\n\/\/.*)*/m.exec(text) ?? []),
  ]);
}

function textsIn(folder: string, names: RegExp): readonly string[] {
  const files = readdirSync(join(root, folder)).filter((file) => names.test(file));
  return files.map((file) => read(join(folder, file)));
}

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8').trim();
}

cpSync(join(root, lua), join(root, 'dist/packages/lua.wasm'));
copyTypes();
writeLicenses();
