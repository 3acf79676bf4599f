// Entry point of the command line: finds the command and runs it, or shows help.

import { findChangedInput, readBuildRecord } from '../../src/foundation/build.ts';
import { exitCodes } from '../../src/foundation/errors.ts';
import { expectUtf8Arguments } from '../../src/foundation/input/command-line.ts';
import { mapUncaughtErrors } from '../../src/foundation/stack-traces.ts';
import { settings } from '../../src/ui/cli/command.ts';
import {
  allCommandsHelp,
  commandHelp,
  commandHelpJson,
  firstScreen,
  mainCommandsHelp,
  rootHelpJson,
} from '../../src/ui/cli/help.ts';
import { hangUps, interrupt } from '../../src/ui/cli/interrupt.ts';
import { reportFailure, unknownCommand, wantsJson } from '../../src/ui/cli/usage-error.ts';
import { asDsysError, failureText } from '../../src/ui/terminal/error-text.ts';
import { readManifest } from '../../src/ui/terminal/manifest.ts';
import { commands, createCommand } from './commands.ts';

/** The parts of `process` that only the entry point uses. */
export interface ProcessContext {
  readonly argv: readonly string[];
  once(event: 'beforeExit', listener: () => void): unknown;
  once(event: 'SIGINT' | 'SIGTERM' | 'SIGQUIT' | 'SIGHUP', listener: () => void): unknown;
  exit(code: number): void;
  readonly pid: number;
  kill(pid: number, signal: 'SIGHUP'): unknown;
  readonly stdout: NodeJS.WriteStream;
  readonly stderr: NodeJS.WriteStream;
}

const helpFlags = ['--help', '-h'];
const versionWords = ['--version', 'version'];

/** Runs one command and sets the exit code. */
export async function main(host: ProcessContext): Promise<void> {
  mapUncaughtErrors();
  settings.enableAutoTranspile = false;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGQUIT'] as const) {
    host.once(signal, () => onInterrupt(host, signal));
  }
  let terminalIsGone = false;
  const onHangUp = (): void => {
    if (hangUps.areIgnored) return void host.once('SIGHUP', onHangUp);
    terminalIsGone = true;
    if (!interrupt('SIGHUP')) hangUp(host);
  };
  host.once('SIGHUP', onHangUp);
  watchStreams(host);
  const argv = host.argv.slice(2);
  const context = { argv, command: {} };
  let settled = false;
  // Report a command that never settled. Without this check, Node.js would exit with code 0.
  host.once('beforeExit', () => {
    if (!settled) reportFailure(new Error('the command stopped before it finished'), context);
  });
  try {
    if (host.stderr.isTTY) warnIfOutdated(host.stderr);
    expectUtf8Arguments(argv);
    await dispatch(argv);
  } catch (cause) {
    reportFailure(cause, context);
  }
  settled = true;
  if (terminalIsGone) hangUp(host);
}

/** Only for a terminal, because scripts may compare the output, and should not pay for the check. */
function warnIfOutdated(terminal: NodeJS.WriteStream): void {
  const parts = import.meta.url.endsWith('/frequent.cjs')
    ? ['frequent']
    : ['dsys', 'node', 'lib', 'viewer.html'];
  const changed = parts
    .map((part) => findChangedInput(readBuildRecord(part)?.inputs))
    .find(Boolean);
  if (changed === undefined) return;
  terminal.write(`warning: ${changed} has changed\n  → run npm run build, or npm run dev\n`);
}

/** For .build/manifest.js. */
export const commandLoaders = commands;

/** Exits by SIGHUP, because Node.js aborts if it exits in any other way after its terminal was closed. */
function hangUp(host: ProcessContext): void {
  host.kill(host.pid, 'SIGHUP');
}

async function dispatch(argv: readonly string[]): Promise<void> {
  const words = commandFirst(argv);
  const [command, ...rest] = words[0] === 'help' ? helpWords(words) : words;
  const json = wantsJson(argv);
  if (command === undefined && !json) return print(firstScreen);
  if (command === undefined || helpFlags.includes(command)) return showRootHelp(argv);
  if (versionWords.includes(command)) return showVersion(json);
  if (!Object.hasOwn(commands, command))
    throw unknownCommand([command, ...rest], Object.keys(commands));
  if (asksForHelp(rest)) return showHelp(command, json);
  await (await createCommand(command, rest)).start();
}

function showRootHelp(argv: readonly string[]): void {
  const manifest = readManifest();
  if (wantsJson(argv)) print(jsonLine(rootHelpJson(manifest)));
  else print(argv.includes('--all') ? allCommandsHelp(manifest) : mainCommandsHelp(manifest));
}

function showVersion(json: boolean): void {
  const { version } = readManifest();
  print(json ? jsonLine({ schema: 1, version }) : `dsys ${version}\n`);
}

function showHelp(name: string, json: boolean): void {
  const command = readManifest().commands.find(({ id }) => id === name);
  if (command === undefined) throw new Error(`the manifest does not describe ${name}`);
  print(json ? jsonLine(commandHelpJson(command)) : commandHelp(command));
}

/** Accepts `dsys --json put …` as `dsys put --json …`. */
function commandFirst(argv: readonly string[]): readonly string[] {
  const [first, command, ...rest] = argv;
  if (first !== '--json') return argv;
  return command === undefined ? [] : [command, first, ...rest];
}

/** Accepts `dsys help put` as `dsys put --help`. */
function helpWords(words: readonly string[]): readonly string[] {
  return [words.slice(1).find((word) => !word.startsWith('-')) ?? '--help', '--help'];
}

/**
 * A reader that closes the pipe early (`dsys scan | head -1`) is not an error. Other write errors
 * on stdout are reported on stderr.
 */
function watchStreams(host: ProcessContext): void {
  let lost = false;
  // Replaces oclif's listener, which throws.
  host.stdout.removeAllListeners('error');
  host.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (!lost) onOutputLost(error, host);
    lost = true;
  });
  host.stderr.on('error', () => undefined);
}

/** Handles the loss of stdout. Running work gets to clean up, as after Ctrl-C. */
function onOutputLost(error: NodeJS.ErrnoException, host: ProcessContext): void {
  const left = error.code === 'EPIPE';
  const failure = asDsysError(error);
  if (!left) host.stderr.write(failureText(failure));
  if (!interrupt('SIGPIPE')) host.exit(left ? exitCodes.done : failure.exitCode);
}

function asksForHelp(argv: readonly string[]): boolean {
  const end = argv.indexOf('--');
  return argv.slice(0, end === -1 ? argv.length : end).some((word) => helpFlags.includes(word));
}

function onInterrupt(host: ProcessContext, signal: NodeJS.Signals): void {
  if (interrupt(signal)) host.once('SIGINT', () => host.exit(exitCodes.interrupted));
  else host.exit(exitCodes.interrupted);
}

const jsonLine = (value: unknown): string => `${JSON.stringify(value)}\n`;

function print(text: string): void {
  process.stdout.write(text);
}
