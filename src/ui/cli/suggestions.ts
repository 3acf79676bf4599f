// Suggests a command for words that dsys rejects. A table covers the words that people know from other
// tools. Any other word is matched by its spelling, but never to something destructive.

import { didYouMean } from '../../foundation/did-you-mean.ts';
import { type Advice, advice, dsys } from '../../foundation/errors.ts';

const leave = (node = 'NODE') =>
  advice`remove a node after moving its data: ${dsys`leave ${node}`}`;
const join = advice`add a node: ${dsys`join`}`;
const members = advice`list the members: ${dsys`status --view cluster`}`;
const deleteKey = advice`delete a key: ${dsys`del KEY`}`;
const scan = advice`list keys and values: ${dsys`scan --prefix PREFIX`}`;
const save = advice`save the data: ${dsys`snapshot save data.jsonl`}`;
const load = [
  advice`create a cluster from a snapshot: ${dsys`snapshot restore SNAPSHOT --name NAME`}; `,
  advice`or load it, CSV or JSON lines into a running cluster: ${dsys`copy FILE CLUSTER`}`,
];
const recover = [
  advice`${dsys`status`} shows how to repair a cluster; `,
  advice`if most disks are lost, rescue the data: ${dsys`snapshot save rescued --from all`}`,
];
const stop = advice`stop a cluster: ${dsys`down --name NAME`}; to delete it, see ${dsys`rm --help`}`;

export const askIfMeant = (...words: string[]): Advice => advice`did you mean ${dsys`${words}`}?`;

/**
 * Each pattern is matched against `COMMAND WORD`, and the first match counts. WORD is the rejected argument
 * or flag, or the word after an unknown command. A flag is first tried as `--flag=VALUE`. A function receives
 * the group that the pattern captures.
 */
const meanings: readonly (readonly [RegExp, Advice | ((word: string) => Advice)])[] = [
  [/^(?:remove|delete|destroy|decommission|rm) (node\d+)$/, leave],
  [/^(?:destroy |(?:remove|delete) cluster$)/, stop],
  [/^delete |^remove (?!node$|member$)./, advice`${deleteKey}; ${leave()}`],
  [/^add (?!node\d*$|member$)./, advice`write a key: ${dsys`put KEY VALUE`}; ${join}`],
  [/^(?:remove|remove-node|decommission|shrink) |^(?:member|node)s? (?:remove|rm)$/, leave()],
  [/^(?:add|add-node|grow) |^(?:member|node)s? add$/, join],
  [/^(?:scale|resize) /, advice`${join}; ${leave()}`],
  [/^(?:members?|nodes?|cluster|health|endpoint) /, members],
  [/^(?:recover|recovery|repair|rescue) /, recover],
  [/^rm [^-]/, advice`list the clusters: ${dsys`ls`}; ${leave()}; ${deleteKey}`],
  [/^(?:backup|dump|save) /, save],
  [
    /^export (?:data$|keys$|json|(?!-).*[./])/,
    advice`${save}; for deployment files, see ${dsys`export --help`}`,
  ],
  [/^(?:restore|import|load) /, load],
  [/^keys |^get --prefix\b/, scan],
  [/^put [^-]/, advice`put quotes around a value with spaces: ${dsys`put KEY 'hello world'`}`],
  [
    /^status (?:--)?(cluster|consensus|data|nodes|raft|ring|links|beliefs)$/,
    (view) => askIfMeant('status', '--view', view),
  ],
  [
    /^(?:up|init|configure) (?:--consistency|-c)=(?:(one|quorum|all)$)?/i,
    (level) =>
      `each client chooses its level; set a default: export DSYS_CONSISTENCY=${level || 'quorum'}`,
  ],
  [
    /^(?:shell|repl|console|cli) /,
    advice`there is no interactive shell; use single commands, such as ${dsys`scan`}`,
  ],
  [/^serve (?:--http=)?(\d+)$/, (port) => askIfMeant('serve', '--port', port)],
  [/^serve stop$/, askIfMeant('serve', '--stop')],
  [
    /^(?:http |up --port=)(\d*)/,
    (port) => advice`serve HTTP clients: ${dsys`up --http ${port || 8080}`}`,
  ],
  [/^-[vV] $/, askIfMeant('--version')],
  [/^(?:set|write) /, askIfMeant('put')],
  [/^read /, askIfMeant('get')],
  [/^partition /, askIfMeant('split')],
  [/^list /, askIfMeant('ls')],
  [/^(?:ps|leader) /, askIfMeant('status')],
  [/^create /, askIfMeant('up')],
  [/^shutdown /, askIfMeant('down')],
  [/^unpause /, askIfMeant('resume')],
  [/^(?:lesson|tutorial) /, askIfMeant('learn')],
];

/** Returns null if the table does not have these words. */
export function suggestByMeaning(command: string, word: string): Advice | null {
  for (const [pattern, hint] of meanings) {
    const match = pattern.exec(`${command} ${word}`);
    if (match !== null) return typeof hint === 'function' ? hint(match[1] ?? '') : hint;
  }
  return null;
}

/** Suggests whole commands for one that has too many arguments. `flags` are the words of its flags. */
export function suggestForArguments(
  command: string,
  args: readonly string[],
  flags: readonly string[],
): Advice | null {
  const [first = ''] = args;
  if (args.some((word) => word.startsWith('-'))) return null;
  const level = /^(?:get|del) (one|quorum|all)$/i.exec(`${command} ${args.slice(1)}`)?.[1];
  if (level) return askIfMeant(command, first, '--consistency', level, ...flags);
  if (['get', 'del'].includes(command)) {
    const steps = args.flatMap((word) => [' && ', dsys`${command} ${word} ${flags}`]);
    return ['use one command for each: ', ...steps.slice(1)];
  }
  const asFlag = (flag: string, value: string) =>
    args.length > 1 || flags.includes(flag) ? null : askIfMeant(command, flag, value, ...flags);
  if (command === 'scan' && ['', '*'].includes(first)) return askIfMeant('scan', ...flags);
  if (command === 'scan') return asFlag('--prefix', first.replace(/\*$/, ''));
  if (command !== 'up') return null;
  if (/^node\d+$/.test(first)) return askIfMeant('start', ...args);
  if (/\.ya?ml$/.test(first)) return asFlag('--config', first);
  return asFlag(/^\d+$/.test(first) ? '--nodes' : '--name', first);
}

/** The commands and flags that delete data, take nodes out of service, or skip a safety check. */
const destructive = [
  ...['rm', 'reset', 'del', 'copy', 'leave', 'replace', 'kill', 'corrupt', 'stop', 'down'],
  ...['force', 'yes', 'lose-unsynced'],
];

/**
 * Returns the command or flag with the closest spelling, unless it is destructive. The guess may be wrong,
 * and people run a suggestion without looking it up.
 */
export function suggestBySpelling(word: string, names: readonly string[]): string | null {
  const similar = didYouMean(word, names);
  return similar !== null && destructive.includes(similar) ? null : similar;
}
