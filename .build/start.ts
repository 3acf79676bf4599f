// `npm start [-- FLAGS]`: runs `dsys up`, and says how to put the command of this clone on the PATH.

import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { quoted } from '../src/foundation/errors.ts';
import { findProgram } from '../src/foundation/search-path.ts';

const bin = resolve('bin');
// Started by this path, dsys prints hints with the same path. npm runs scripts in the root of the clone, so
// go back to where the user will type them.
const command = join(bin, 'dsys');
const { status } = spawnSync(command, ['up', ...process.argv.slice(2)], {
  cwd: process.env.INIT_CWD ?? '.',
  stdio: 'inherit',
});
process.exitCode = status ?? 1;

const found = findProgram('dsys');
if (found === null || realpathSync(found) !== realpathSync(command)) {
  console.error('\nTo use the dsys command of this clone, run this, or add it to ~/.bashrc:');
  console.error(`  export PATH=${quoted(bin)}:"$PATH"`);
}
