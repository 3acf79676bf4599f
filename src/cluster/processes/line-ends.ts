// Refuses scripts with Windows line ends before they are started. The system and the shell take the carriage
// return for a part of the last word, and their errors do not show it.

import { basename, delimiter, resolve } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import { isProgram } from '../../foundation/search-path.ts';
import type { LaunchOptions } from './child-process.ts';
import { readBlock } from './tail.ts';

export const shells = ['sh', 'bash', 'dash', 'zsh'];

const headBytes = 1024;
/** Matches a shebang with `env -S`, which treats a carriage return as a space. */
const splittingEnv = /^#!\s*\S*env\s+-S\s*(\S+)/;

/** Throws `start-failed` if the script has Windows line ends. */
export function assertUnixLineEnds({ command, cwd, env }: LaunchOptions): void {
  const [program = '', ...args] = command;
  const places = program.includes('/') ? [''] : (env.PATH ?? '').split(delimiter);
  const path = places.map((place) => resolve(cwd, place, program)).find(isProgram);
  const head = path === undefined ? '' : readHead(path);
  const interpreter = splittingEnv.exec(head)?.[1];
  if (path !== undefined && hasCrlf(head) && (interpreter === undefined || isShell(interpreter)))
    throw wrongLineEnds(path);
  if (!isShell(program)) return;
  const script = args.find((word) => !word.startsWith('-'));
  if (script === undefined) return;
  if (args.slice(0, args.indexOf(script)).some((option) => /^-[a-z]*c$/.test(option))) {
    const words = script.trim().replace(/^exec\s+/, '');
    assertUnixLineEnds({ command: words.split(/\s+/), cwd, env });
  } else if (hasCrlf(readHead(resolve(cwd, script)))) throw wrongLineEnds(resolve(cwd, script));
}

function isShell(program: string): boolean {
  return shells.includes(basename(program));
}

/**
 * Reads the start of a file. An unreadable file is ignored here, because starting it will report the error.
 */
function readHead(path: string): string {
  return ifPossible(() => readBlock(path, 0, headBytes).toString('latin1')) ?? '';
}

/** Does the first line end in CRLF? Compiled programs never match, because a zero byte comes first. */
function hasCrlf(head: string): boolean {
  return /^[^\0\n]*\r\n/.test(head);
}

function wrongLineEnds(path: string): DsysError {
  const quoted = `'${path.replaceAll("'", "'\\''")}'`;
  return new DsysError({
    code: 'start-failed',
    message: `cannot run ${path}: it has Windows line ends (CRLF)`,
    hint: `save it with LF line ends, or convert it: perl -pi -e 's/\\r$//' ${quoted}`,
    details: { program: path },
  });
}
