// Generates parts of the documentation from tables in the code: errors, exit codes and the command
// reference.

import { errorCodes, exitCodes } from '../../src/foundation/errors.ts';
import { argumentText, flagText, type ManifestCommand, visibleFlags } from './manifest.ts';

const global = new Set(['json', 'quiet']);

export function errorTable(): string {
  const rows = Object.entries(errorCodes).map(
    ([code, { exit, retryable, meaning }]) =>
      `| \`${code}\` | ${exit} | ${retryable ? 'yes' : 'no'} | ${meaning} |`,
  );
  return ['| code | exit | retryable | meaning |', '| --- | --- | --- | --- |', ...rows].join('\n');
}

const meanings: Readonly<Record<keyof typeof exitCodes, string>> = {
  done: 'success; also `status` of a degraded cluster, unless `--exit-code` is given',
  failed: 'failed without effect, or a check found a violation',
  unknown: 'unknown outcome: no response in time, the operation may still take effect',
  unavailable: 'unavailable: too few replicas are reachable, or there is no leader',
  notFound: 'the cluster, node or key does not exist',
  conflict: 'conflict: port in use, already running, different size',
  usage: 'invalid command line',
  bug: 'a bug in dsys',
  interrupted: 'interrupted by Ctrl-C',
};

export function exitTable(): string {
  const rows = Object.entries(exitCodes).map(
    ([name, code]) => `| ${code} | ${meanings[name as keyof typeof exitCodes]} |`,
  );
  return ['| code | meaning |', '| --- | --- |', ...rows].join('\n');
}

export function commandReference(commands: readonly ManifestCommand[]): string {
  return commands.map(section).join('\n\n');
}

function section(command: ManifestCommand): string {
  const usage = ['dsys', command.id, ...Object.values(command.args).map(argumentText)].join(' ');
  const own = visibleFlags(command).filter((flag) => !global.has(flag.name));
  const flags = own.map(
    (flag) => `| \`${flagText(flag).replaceAll('|', '\\|')}\` | ${aboutFlag(flag)} |`,
  );
  const table = flags.length === 0 ? [] : ['', '| flag | meaning |', '| --- | --- |', ...flags];
  return [
    `### \`${usage}\``,
    '',
    firstLine(command.summary ?? command.description ?? ''),
    ...table,
  ].join('\n');
}

const firstLine = (text: string): string => (text.split('\n')[0] ?? '').replaceAll('|', '\\|');

function aboutFlag(flag: { description?: string; default?: unknown }): string {
  const text = firstLine(flag.description ?? '');
  const plain = typeof flag.default === 'string' || typeof flag.default === 'number';
  return plain ? `${text} (default ${flag.default})` : text;
}

/** The text between `<!-- name -->` and `<!-- /name -->`, without the surrounding empty lines. */
export function blockOf(text: string, name: string): string | null {
  const found = new RegExp(`<!-- ${name} -->\\n([\\s\\S]*?)\\n<!-- /${name} -->`).exec(text);
  return found?.[1]?.trim() ?? null;
}

export function withBlock(
  text: string,
  block: { readonly name: string; readonly content: string },
): string {
  const { name, content } = block;
  const place = new RegExp(`<!-- ${name} -->\\n[\\s\\S]*?\\n<!-- /${name} -->`);
  return text.replace(place, () => `<!-- ${name} -->\n\n${content}\n\n<!-- /${name} -->`);
}
