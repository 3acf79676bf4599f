// All commands by name, and COMMAND, which describes them. A subcommand has a name such as `client|id`.

import { type Call, type Command, isWrite, keyless, keysOf, noKeys } from '../command.ts';
import { RedisError, type Reply, type Words, wrongArity } from '../resp.ts';
import { connectionCommands } from './connection.ts';
import { withEvents } from './events.ts';
import { hashCommands } from './hashes.ts';
import { keyCommands } from './keys.ts';
import { listCommands } from './lists.ts';
import { messageCommands } from './messages.ts';
import { scriptCommands } from './scripts.ts';
import { setCommands } from './sets.ts';
import { sortCommands } from './sort.ts';
import { sortedSetCommands } from './sorted-sets.ts';
import { streamReaderCommands } from './stream-readers.ts';
import { streamCommands } from './streams.ts';
import { stringCommands } from './strings.ts';

export const commands: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    ...stringCommands,
    ...keyCommands,
    ...hashCommands,
    ...listCommands,
    ...setCommands,
    ...sortedSetCommands,
    ...sortCommands,
    ...streamCommands,
    ...streamReaderCommands,
    ...messageCommands,
    ...scriptCommands(callOf),
    ...connectionCommands,
    command: keyless(-1, () => names.map(describe)),
    'command|info': keyless(-2, (_, [, ...wanted]) =>
      (wanted.length === 0 ? names : wanted).map(describe),
    ),
    'command|count': keyless(2, () => names.length),
    'command|list': keyless(-2, () => names),
    'command|docs': keyless(-2, () => ({ pairs: [] })),
    'command|getkeys': keyless(-4, (_, [, ...words]) => keysOf(callOf(words))),
  }).map(([name, command]) => [name, withEvents(name, command)]),
);

const firstWord = (name: string): string => name.replace(/\|.*/, '');
const names: Words = [...new Set([...commands.keys()].map(firstWord))];
/** The commands that have subcommands. */
const containers = new Set(
  [...commands.keys()].filter((name) => name.includes('|')).map(firstWord),
);
const shownMax = 128;

/** Looks up the command that the words name. Throws if it is unknown or has the wrong number of arguments. */
export function callOf(words: Words): Call {
  const [first = '', second] = words;
  const main = first.toLowerCase();
  const isContainer = containers.has(main);
  const name = isContainer && second !== undefined ? `${main}|${second.toLowerCase()}` : main;
  const command = main.includes('|') ? undefined : commands.get(name);
  if (command === undefined) {
    if (!isContainer) throw unknownCommand(words);
    if (second === undefined) throw wrongArity(name);
    throw new RedisError(
      `ERR unknown subcommand '${second.slice(0, shownMax)}'. Try ${main.toUpperCase()} HELP.`,
    );
  }
  const { arity } = command;
  if (arity < 0 ? words.length < -arity : words.length !== arity) throw wrongArity(name);
  return { name, command, args: words.slice(1) };
}

function unknownCommand([name = '', ...args]: Words): RedisError {
  let shown = '';
  for (const word of args)
    if (shown.length < shownMax) shown += `'${word.slice(0, shownMax - shown.length)}' `;
  return new RedisError(
    `ERR unknown command '${name.slice(0, shownMax)}', with args beginning with: ${shown}`,
  );
}

function describe(word: string): Reply {
  const name = word.toLowerCase();
  const command = commands.get(name);
  if (command === undefined)
    return containers.has(name) ? [name, -2, [], ...noKeys, [], [], [], []] : null;
  const { arity, keys, kind } = command;
  const flags = kind === 'script' ? [] : [{ status: isWrite(command) ? 'write' : 'readonly' }];
  if (typeof keys === 'function') flags.push({ status: 'movablekeys' });
  return [name, arity, flags, ...(typeof keys === 'function' ? noKeys : keys), [], [], [], []];
}
