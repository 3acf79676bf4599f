// Base class of all commands, and the only file that imports @oclif/core. Every command parses its
// arguments, because oclif accepts unknown flags otherwise.

import * as Args from '@oclif/core/args';
import { Command } from '@oclif/core/command';
import type { Config } from '@oclif/core/config';
import * as Flags from '@oclif/core/flags';
import type * as Interfaces from '@oclif/core/interfaces';
import { settings } from '@oclif/core/settings';
import type { Cluster } from '../../cluster/cluster.ts';
import { argumentError, usageError } from '../../foundation/errors.ts';
import type { Completions } from '../terminal/manifest.ts';
import { type CommandResult, type Output, standardOutput } from './output.ts';
import { expectedError, reportFailure, withUsableHint } from './usage-error.ts';

export { Args, type Config, Flags, type Interfaces, settings };

const globalFlags = {
  json: Flags.boolean({
    description: 'print one JSON value, even for errors',
    helpGroup: 'GLOBAL',
  }),
  quiet: Flags.boolean({ char: 'q', description: 'print names only', helpGroup: 'GLOBAL' }),
};

export type FlagsOf<Class extends typeof Command> = Interfaces.InferredFlags<
  Class['flags'] & typeof globalFlags
>;
export type ArgsOf<Class extends typeof Command> = Interfaces.InferredArgs<Class['args']>;

/** Parsed flags and arguments, and the output of a running command. */
export interface Input<Class extends typeof Command> {
  readonly flags: FlagsOf<Class>;
  readonly args: ArgsOf<Class>;
  readonly output: Output;
  /** Set if the command runs inside an HTTP server. It must then leave stdin and the process alone. */
  readonly served?: ServedRequest | undefined;
}

/** What the gateway gives to the commands that it runs in its own process (http-api/gateway.ts). */
export interface ServedRequest {
  readonly cluster: Cluster;
  /** Set for the commands that run until the caller disconnects. */
  readonly stream: ResponseStream | undefined;
  /** Throws if a result of this size is too large to collect in the server. */
  checkSize(bytes: number): void;
}

export interface ResponseStream {
  /** Aborts when the caller has disconnected. */
  readonly signal: AbortSignal;
  /** Sends the headers, unless they were already sent. */
  begin(headers?: Readonly<Record<string, string>>): void;
  write(data: string | Uint8Array): void;
  /** Resolves when the caller can take more, or has been disconnected because it stopped reading. */
  drained(): Promise<void>;
}

export type AnyCommand = DsysCommand<typeof Command>;

/** Loads a command by its name. */
export type CommandFactory = (verb: string, argv: readonly string[]) => Promise<AnyCommand>;

export type CommandConfig = Config & { readonly createCommand: CommandFactory };

export abstract class DsysCommand<Class extends typeof Command> extends Command {
  static override baseFlags = globalFlags;

  /** Heading in `dsys --help --all`. */
  static group = 'more';

  /**
   * The values that Tab completion offers for this command's arguments and flags. Not needed for those that
   * have `options`, or a common name such as `target`.
   */
  static completions: Completions | undefined;

  /** Those whose empty text has a meaning, such as `VALUE` or `--initial`. For all others, it is refused. */
  static mayBeEmpty: readonly string[] = [];

  /** For the commands that serve other commands over HTTP. */
  get createCommand(): CommandFactory {
    return (this.config as CommandConfig).createCommand;
  }

  /** Runs the command; the result is printed. */
  abstract execute(input: Input<Class>): Promise<CommandResult>;

  /**
   * Runs the command. It avoids oclif's static `run`, because loading oclif's configuration there takes
   * longer than most commands do.
   */
  start(): Promise<void> {
    return this.run().catch((cause) => this.catch(cause));
  }

  override async run(): Promise<void> {
    // Pass the arguments explicitly, because oclif does not see those that a command has inherited.
    const { flags, args } = await this.#parseWith(this.ctor.args);
    const output = standardOutput(flags as { json: boolean; quiet: boolean });
    const input = { flags, args, output } as unknown as Input<Class>;
    await output.finish(this.withUsableHint(await this.execute(input)));
  }

  /** Replaces oclif's own error output. */
  override async catch(cause: unknown): Promise<void> {
    reportFailure(cause, { argv: this.argv, command: this.ctor });
  }

  withUsableHint(result: CommandResult): CommandResult {
    const failure = result.failure && withUsableHint(result.failure, this.ctor);
    return failure ? { ...result, failure } : result;
  }

  /** Parses a command line that has only flags. Rejects with the error that `run` would print. */
  async parseFlags(): Promise<FlagsOf<Class>> {
    try {
      return (await this.#parseWith({})).flags as FlagsOf<Class>;
    } catch (cause) {
      throw expectedError(cause, this.ctor, this.argv);
    }
  }

  async #parseWith(args: Class['args']) {
    const { flags: own, baseFlags, strict } = this.ctor as unknown as Class;
    const { flags, argv } = withLiteralValues(own, this.argv);
    refuseValuesOfSwitches({ ...baseFlags, ...own }, this.argv);
    const parsed = await this.parse(
      { args: inAnyCase(args, argv), flags: inAnyCase(flags, argv), baseFlags, strict },
      argv,
    );
    refuseEmpty(parsed.raw, (this.ctor as unknown as typeof DsysCommand).mayBeEmpty, args);
    return parsed;
  }
}

type Token = Interfaces.ParserOutput['raw'][number];

/** A shell passes an empty text for a variable that is not set, as in `--prefix "$PREFIX"`. */
function refuseEmpty(
  tokens: readonly Token[],
  mayBeEmpty: readonly string[],
  args: Interfaces.ArgInput,
): void {
  for (const token of tokens) {
    // oclif does not name the further words of an argument that has several.
    const name = token.type === 'flag' ? token.flag : (token.arg ?? Object.keys(args).at(-1));
    const shown = token.type === 'flag' ? `--${name}` : name.toUpperCase();
    if (token.input !== '' || mayBeEmpty.includes(shown)) continue;
    const isRequired = token.type === 'arg' && args[name]?.required;
    throw argumentError(
      `${shown} is empty`,
      `give it a value${isRequired ? '' : ', or leave it out'}`,
    );
  }
}

/** oclif would read `--yes=false` as `--yes`, followed by the argument `false`. */
function refuseValuesOfSwitches(flags: Interfaces.FlagInput, words: readonly string[]): void {
  for (const word of words) {
    if (word === '--') return;
    const [, name = ''] = /^--([^=]+)=/.exec(word) ?? [];
    const flag = flags[name] ?? Object.values(flags).find(({ aliases }) => aliases?.includes(name));
    if (flag?.type === 'boolean')
      throw usageError(`--${name} takes no value`, `write --${name} alone, or leave it out`);
  }
}

/**
 * Lets flags and arguments with fixed values take them in any case, as in `--consistency QUORUM`. oclif
 * compares a value before it calls the parser, so the spellings on the command line become valid values too.
 */
function inAnyCase<Fields extends Interfaces.FlagInput | Interfaces.ArgInput>(
  fields: Fields,
  words: readonly string[],
): Fields {
  const values = words.map((word) => word.replace(/^(?:--[^=]+=|-\w=?)/, ''));
  const entries = Object.entries(fields ?? {}).map(([name, field]) => {
    const options: readonly string[] = field.options ?? [];
    const find = (text: string) =>
      options.find((each) => each.toLowerCase() === text.toLowerCase());
    const spellings = values.filter((text) => !options.includes(text) && find(text));
    if (spellings.length === 0) return [name, field];
    const parse = (text: string, ...rest: unknown[]) => field.parse(find(text), ...rest);
    return [name, { ...field, options: [...options, ...spellings], parse }];
  });
  return Object.fromEntries(entries);
}

/**
 * Allows flag values that look like flags, as in `--prefix=--json`, which oclif would reject. It hides such a
 * value from oclif by putting a null character before it, and makes the flag's parser remove that again. No
 * real argument can contain a null character.
 */
function withLiteralValues(own: Interfaces.FlagInput, words: readonly string[]) {
  const flags = { ...own };
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const argv = words.map((word, at) => {
    // After a flag that needs a value, `-cache` is that value, and not `-c ache`.
    const isSeparate = /^-c./.test(word) && /^--[^=]+$/.test(words[at - 1] ?? '');
    const whole = isSeparate ? `${words[at - 1]}=${word}` : word;
    const [, name = '', value] = /^--([^=]+)=(-.*)$/s.exec(whole) ?? [];
    const flag = own?.[name];
    if (at >= end || flag?.type !== 'option' || flag.options !== undefined) return word;
    const parse: typeof flag.parse = (text, ...rest) =>
      flag.parse(text.replace(/^\0/, ''), ...rest);
    flags[name] = { ...flag, parse };
    return isSeparate ? `\0${value}` : `--${name}=\0${value}`;
  });
  return { flags, argv };
}
