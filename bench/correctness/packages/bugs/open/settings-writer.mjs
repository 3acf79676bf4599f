// Saves settings with the package that its argument names. If that succeeds, the file must be complete.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

const directory = process.env.DSYS_DIR;
const file = `${directory}/settings.json`;
const settings = { theme: 'dark', language: 'en' };

const savers = {
  'write-file-atomic': ({ default: writeFile }) => writeFile(file, JSON.stringify(settings)),
  atomically: ({ writeFile }) => writeFile(file, JSON.stringify(settings)),
  conf: ({ default: Conf }) => new Conf({ cwd: directory, configName: 'settings' }).set(settings),
};

const name = process.argv[2];
// If this fails because of a fault, the program crashes and starts again.
await savers[name](await import(name));
const text = readFileSync(file, 'utf8');
assert.ok(text.trimEnd().endsWith('}'), `the saved file is cut off: ${JSON.stringify(text)}`);
