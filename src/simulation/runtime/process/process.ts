// The `process` of a program that is a file. It has the members of the real one, which are simulated or
// refused for every guest, and its own arguments, environment, listeners and exit code.

import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import realProcess from 'node:process';
import type { Readable, Writable } from 'node:stream';
import { format } from 'node:util';
import { nodeError } from '../../files/errors.ts';
import { integerOf, wrongType } from '../../files/node/arguments.ts';

export interface ProcessParts {
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly pid: number;
  readonly stdin: Readable;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly getBuiltinModule: (name: string) => unknown;
  /** Calls the listeners of `exit`, and ends the process. */
  readonly exit: () => void;
  /** Ends the process at once. */
  readonly end: (code: number) => void;
  readonly signal: (name: NodeJS.Signals) => void;
  readonly onExitCode: () => void;
}

class Process extends EventEmitter {}

type CaptureCallback = (error: unknown) => void;

const deprecation = 'DeprecationWarning';
const captureCallbacks = new WeakMap<object, CaptureCallback>();

/**
 * The members that are not inherited from the real process: its listeners, its streams, and its channel to
 * a test runner.
 */
const notInherited = /^(_[^g]|std|(send|channel|connected|disconnect|mainModule|exitCode)$)/;

export function createProcess(parts: ProcessParts): NodeJS.Process {
  const process = new Process() as NodeJS.Process;
  const { argv, env, pid, stdin, stdout, stderr, getBuiltinModule } = parts;
  for (const name of Object.keys(realProcess))
    if (!notInherited.test(name) && !(name in EventEmitter.prototype))
      Reflect.set(process, name, Reflect.get(realProcess, name));
  Object.assign(process, waysToEnd(process, parts), captureFunctions(process), {
    env,
    pid,
    stdin,
    stdout,
    stderr,
    getBuiltinModule,
    [Symbol.toStringTag]: 'process',
    argv: [realProcess.execPath, ...argv],
    execArgv: [],
    ppid: 1,
    title: 'node',
    emitWarning(warning: string, ...rest: []): void {
      const [type]: unknown[] = rest;
      const isDeprecation = [type, Object(type).type, Object(warning).name].includes(deprecation);
      if (!(isDeprecation && process.noDeprecation)) realProcess.emitWarning(warning, ...rest);
    },
    openStdin: () => stdin.resume(),
    _exiting: false,
    _rawDebug: (...given: unknown[]) => void stderr.write(`${format(...given)}\n`),
  });
  defineExitCode(process, parts.onExitCode);
  return process.on('warning', (warning) => {
    if (warning instanceof Error) stderr.write(formatWarning(warning, pid));
  });
}

/**
 * Returns the capture callback of the process, which takes the place of its `uncaughtException` listeners.
 */
export function captureCallbackOf(process: NodeJS.Process): CaptureCallback | undefined {
  return captureCallbacks.get(process);
}

/** Delivers a warning from Node.js to this process, honoring its deprecation settings. */
export function deliverWarning(process: NodeJS.Process, warning: Error): void {
  const isDeprecation = warning.name === deprecation;
  if (isDeprecation && process.noDeprecation) return;
  if (isDeprecation && process.throwDeprecation) throw warning;
  process.emit('warning', warning);
}

function formatWarning(warning: Error, pid: number): string {
  const { code, detail, message, name } = Object(warning);
  const details = typeof detail === 'string' ? `\n${detail}` : '';
  return `(node:${pid}) ${code ? `[${code}] ` : ''}${name}: ${message}${details}\n`;
}

function waysToEnd(process: NodeJS.Process, { pid, exit, end, signal }: ProcessParts): object {
  // Throwing is the only way to stop synchronous code after an exit.
  const unwind = (): never => {
    throw new Error('the process has ended');
  };
  return {
    exit: (code?: number): never => {
      if (code !== undefined) process.exitCode = code;
      exit();
      return unwind();
    },
    reallyExit: (code = 0): never => {
      end(code);
      return unwind();
    },
    abort: (): never => {
      end(128 + constants.signals.SIGABRT);
      return unwind();
    },
    kill: (target: unknown, given: string | number = 'SIGTERM'): true => {
      if (Number(target) !== pid) return realProcess.kill(target as number, given);
      if (given !== 0) signal(signalName(given));
      return true;
    },
  };
}

function signalName(given: string | number): NodeJS.Signals {
  const [name] = Object.entries(constants.signals).find((entry) => entry.includes(given)) ?? [];
  if (name !== undefined) return name as NodeJS.Signals;
  throw Object.assign(new TypeError(`Unknown signal: ${given}`), { code: 'ERR_UNKNOWN_SIGNAL' });
}

function captureFunctions(process: NodeJS.Process): object {
  return {
    hasUncaughtExceptionCaptureCallback: () => captureCallbacks.has(process),
    setUncaughtExceptionCaptureCallback(callback: unknown): void {
      if (callback === null) captureCallbacks.delete(process);
      else if (typeof callback !== 'function')
        throw wrongType('fn', 'of type function or null', callback);
      else if (captureCallbacks.has(process))
        throw nodeError(
          'ERR_UNCAUGHT_EXCEPTION_CAPTURE_ALREADY_SET',
          '`process.setupUncaughtExceptionCapture()` was called while a capture callback was already active',
        );
      else captureCallbacks.set(process, callback as CaptureCallback);
    },
  };
}

function defineExitCode(process: NodeJS.Process, onSet: () => void): void {
  let exitCode: number | undefined;
  const set = (given: unknown): void => {
    const isNumeric = typeof given === 'string' && given !== '' && !Number.isNaN(Number(given));
    const code = isNumeric ? Number(given) : given;
    exitCode = code === undefined || code === null ? undefined : integerOf('code', code);
    onSet();
  };
  Object.defineProperty(process, 'exitCode', { get: () => exitCode, set, enumerable: true });
}
