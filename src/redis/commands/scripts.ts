// Commands that load and run Lua: scripts (EVAL) and functions (FCALL). A script works on the keyspace of its
// command, so it is one transaction.

import { patternOf } from '../../foundation/wire/key-pattern.ts';
import { withoutWaiting } from '../blocking.ts';
import {
  allWith,
  assertAllowed,
  type Call,
  type Command,
  type Commands,
  countedKeys,
  isWrite,
  keyless,
  Options,
} from '../command.ts';
import type { Program, Scripts } from '../lua/scripts.ts';
import { integerOf } from '../numbers.ts';
import { mapOf, ok, RedisError, type Reply, Unsupported, type Words, WrongArity } from '../resp.ts';
import { isFlushOption } from './keys.ts';
import { readingOf } from './stream-readers.ts';

type CallOf = (words: Words) => Call;

/** The commands that scripts can call in Redis 7.0, but not here. */
const missingCommands =
  /^((bit|geo|pf)\w+|dump|lastsave|lolwut|memory|migrate|move|object|restore|slowlog|swapdb)$/i;

/** Looks up a command for a script. Redis gives scripts different error messages than clients. */
function callFromScript(callOf: CallOf, words: Words): Call {
  try {
    return callOf(words);
  } catch (cause) {
    if (cause instanceof WrongArity)
      throw new RedisError('ERR Wrong number of args calling Redis command from script');
    const message = 'ERR Unknown Redis command called from script';
    const [name = ''] = words;
    if (!missingCommands.test(name)) throw new RedisError(message);
    throw new Unsupported(`${message}: dsys has no ${name.toUpperCase()}, so nothing was changed`);
  }
}

function assertForScripts({ name, command, args }: Call, isReadOnly: boolean): void {
  if (command.isNotForScripts)
    throw new RedisError('ERR This Redis command is not allowed from script');
  if (isReadOnly && isWrite(command))
    throw new RedisError('ERR Write commands are not allowed from read-only scripts.');
  if (name.startsWith('xread') && readingOf(args, name === 'xreadgroup').timeoutMs !== undefined)
    throw new RedisError(`ERR ${name} command is not allowed with BLOCK option from scripts`);
}

function runner(
  callOf: CallOf,
  find: (scripts: Scripts, word: string) => Program,
  { isReadOnly = false } = {},
): Command {
  return keyless(-3, (space, [word, keyCount, ...words], client) => {
    const count = integerOf(keyCount);
    if (count > words.length)
      throw new RedisError("ERR Number of keys can't be greater than number of args");
    if (count < 0) throw new RedisError("ERR Number of keys can't be negative");
    const program = find(client.shared.scripts, word);
    const promisesNoWrites = program.flags?.includes('no-writes');
    if (isReadOnly && promisesNoWrites === false)
      throw new RedisError('ERR Can not execute a script with write flag using *_ro command.');
    return client.shared.scripts.run(program, {
      keys: words.slice(0, count),
      args: words.slice(count),
      seed: space.random(2 ** 31),
      execute(given) {
        const call = callFromScript(callOf, given);
        assertForScripts(call, isReadOnly || promisesNoWrites === true);
        assertAllowed(call.command, client);
        return withoutWaiting(call.command.run(space, call.args, client));
      },
    });
  });
}

function flusher(name: string, flush: (scripts: Scripts) => void): Command {
  return keyless(-2, (_, [, ...words], { shared }) => {
    if (!isFlushOption(words))
      throw new RedisError(`ERR ${name} FLUSH only support SYNC|ASYNC option`);
    flush(shared.scripts);
    return ok;
  });
}

/**
 * There is never a script to kill: no command is read while a script runs, and a slow one is stopped when
 * its budget is used up.
 */
const kill = keyless(2, () => ({ error: 'NOTBUSY No scripts in execution right now.' }));

const listLibraries = keyless(-2, (_, [, ...words], { shared }) => {
  let hasCode = false;
  let pattern = patternOf('*');
  for (const options = new Options(words); options.left > 0;) {
    if (options.take('WITHCODE')) hasCode = true;
    else if (options.take('LIBRARYNAME')) pattern = patternOf(options.word());
    else throw new RedisError(`ERR Unknown argument ${options.word()}`);
  }
  return [...shared.scripts.libraries]
    .filter(([name]) => pattern.matches(name))
    .map(([name, { source, functions }]) =>
      mapOf({
        library_name: name,
        engine: 'LUA',
        functions: functions.map(describe),
        ...(hasCode && { library_code: source }),
      }),
    );
});

function describe({ name, description = null, flags = [] }: Program): Reply {
  return mapOf({ name, description, flags: { set: flags.map((status) => ({ status })) } });
}

const loading: Commands = {
  'script|load': keyless(3, (_, [, source], { shared }) => shared.scripts.load(source).name),
  'script|exists': keyless(-3, (_, [, ...names], { shared }) =>
    names.map((name) => Number(shared.scripts.has(name))),
  ),
  'script|flush': flusher('SCRIPT', (scripts) => scripts.flush()),
  'script|kill': kill,
  'function|load': keyless(-3, (_, [, ...words], { shared }) => {
    const options = new Options(words);
    const mayReplace = options.take('REPLACE', 1);
    if (options.left > 1) throw new RedisError(`ERR Unknown option given: ${options.word()}`);
    return shared.scripts.loadLibrary(options.word(), mayReplace);
  }),
  'function|delete': keyless(3, (_, [, name], { shared }) =>
    shared.scripts.libraries.delete(name) ? ok : { error: 'ERR Library not found' },
  ),
  'function|flush': flusher('FUNCTION', (scripts) => scripts.libraries.clear()),
  'function|list': listLibraries,
  'function|kill': kill,
};

/** `callOf` finds the commands that scripts call. */
export function scriptCommands(callOf: CallOf): Commands {
  const bySource = (scripts: Scripts, source: string) => scripts.load(source);
  const byHash = (scripts: Scripts, hash: string) => scripts.scriptNamed(hash);
  const byName = (scripts: Scripts, name: string) => scripts.functionNamed(name);
  const running = {
    eval: runner(callOf, bySource),
    evalsha: runner(callOf, byHash),
    fcall: runner(callOf, byName),
    eval_ro: runner(callOf, bySource, { isReadOnly: true }),
    evalsha_ro: runner(callOf, byHash, { isReadOnly: true }),
    fcall_ro: runner(callOf, byName, { isReadOnly: true }),
  };
  return {
    ...allWith(
      { kind: 'script', keys: countedKeys(1), usesOtherKeys: true, isNotForScripts: true },
      running,
    ),
    ...allWith({ kind: 'setting', isNotForScripts: true }, loading),
  };
}
