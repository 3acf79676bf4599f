// Collects the license notices that must go with copies of bundled packages.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Built } from './bundles.ts';

export function buildLicenses(inputs: readonly string[]): Built {
  const embedded = [
    `Lua 5.1 (MIT), in wasmoon-lua5.1\n\nCopyright (C) 1994-2012 Lua.org, PUC-Rio\n\n${termsOf('MIT')}`,
    `libsodium (ISC), in the addons of zeromq\n\n${read('.build/notices/libsodium.txt')}`,
  ];
  return { inputs, files: { 'dist/licenses.txt': licensesOf('dsys', inputs, embedded) } };
}

/** `inputs`: the bundled files, relative to the root. `embedded`: notices of code inside these packages. */
export function licensesOf(
  what: string,
  inputs: readonly string[],
  embedded: readonly string[],
): string {
  const folders = inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  const notices = [...new Set(folders)].map((folder) => noticeOf(folder, inputs));
  const sorted = [...new Set([...notices, ...embedded])].sort();
  const sections = [`${what} contains code of the following packages.`, ...sorted];
  return `${sections.join(`\n\n${'='.repeat(80)}\n`)}\n`;
}

/** The standard text of a license, without a copyright line. */
function termsOf(license: string): string {
  if (license === 'MIT') return read('LICENSE').replace(/^.*?(?=Permission is)/s, '');
  if (license === 'Apache-2.0')
    return read('node_modules/@grpc/grpc-js/LICENSE').replace(
      /(?<=END OF TERMS AND CONDITIONS).*/s,
      '',
    );
  throw new Error(`a bundled package has no text of its license ${license}: add it to termsOf`);
}

function noticeOf(folder: string, inputs: readonly string[]): string {
  const {
    name,
    version,
    author,
    license = 'see below',
  } = JSON.parse(read(join(folder, 'package.json')));
  const files = textsIn(folder, /^(licen[cs]e|notice|copying)/i);
  const texts = [...(files.length > 0 ? files : otherNotices(folder, inputs))];
  if (texts.length === 0) texts.push(`Author: ${author?.name ?? author}`, termsOf(license));
  return [`${name} ${version} (${license})`, ...texts].join('\n\n');
}

/** A package without a license file has its terms at the end of its README, or at the top of its code. */
function otherNotices(folder: string, inputs: readonly string[]): ReadonlySet<string> {
  const sources = inputs.filter((file) => file.startsWith(`${folder}/`)).map(read);
  return new Set([
    ...textsIn(folder, /^readme/i).flatMap((text) => /^#* *licen[cs]e.*/ims.exec(text) ?? []),
    ...sources.flatMap((text) => /^\/\/ Copyright.*(?:\n\/\/.*)*/m.exec(text) ?? []),
  ]);
}

function textsIn(folder: string, names: RegExp): readonly string[] {
  const files = readdirSync(folder).filter((file) => names.test(file));
  return files.map((file) => read(join(folder, file)));
}

function read(path: string): string {
  return readFileSync(path, 'utf8').trim();
}
