// The error class for all expected failures, and the list of its codes. The message says what
// failed and why; the hint says what to do. Bugs are reported by assertions instead.

/** Exit codes of the command line. */
export const exitCodes = {
  done: 0,
  failed: 1,
  unknown: 2,
  unavailable: 3,
  notFound: 4,
  conflict: 5,
  usage: 64,
  bug: 70,
  interrupted: 130,
} as const;

interface CodeFacts {
  readonly exit: number;
  readonly retryable: boolean;
  /** Shown in the documentation. */
  readonly meaning: string;
}

const facts = (exit: number, retryable: boolean, meaning: string): CodeFacts => ({
  exit,
  retryable,
  meaning,
});

/** All error codes. A test compares them with the documentation. */
export const errorCodes = {
  usage: facts(64, false, 'the command line is invalid'),
  'invalid-argument': facts(64, false, 'a key, value or option is outside its limits'),
  'config-invalid': facts(64, false, 'a configuration file is invalid'),
  'cluster-not-found': facts(4, false, 'the cluster does not exist in DSYS_HOME'),
  'home-unusable': facts(1, false, 'a file or directory in DSYS_HOME cannot be accessed'),
  'node-not-found': facts(4, false, 'the node does not exist'),
  'key-not-found': facts(4, false, 'the key does not exist'),
  'fault-not-found': facts(4, false, 'no active fault has this id'),
  'snapshot-not-found': facts(4, false, 'no snapshot has this name'),
  'run-not-found': facts(4, false, 'the recorded run does not exist'),
  'port-busy': facts(5, false, 'another process uses a port that a node needs'),
  'already-exists': facts(5, false, 'a cluster or node with this name already exists'),
  'wrong-size': facts(5, false, 'the cluster has a different number of nodes'),
  'still-running': facts(5, false, 'the cluster or node must be stopped first'),
  'member-needed': facts(5, false, 'removing the node could lose data'),
  unsupported: facts(
    64,
    false,
    'this cluster cannot do this, because of its engine or consensus algorithm',
  ),
  'feature-missing': facts(3, true, 'a node runs an older version without this feature'),
  'not-running': facts(3, true, 'the cluster or node is not running'),
  'start-failed': facts(1, false, 'a node did not start; the message has its last log lines'),
  'not-ready': facts(3, true, 'the cluster was not ready in time'),
  unavailable: facts(3, true, 'too few replicas are reachable for this consistency level'),
  'not-at-all': facts(2, false, 'committed by a quorum, but not yet applied by every replica'),
  overloaded: facts(3, true, 'a limit was reached and nothing was done; retry later'),
  'condition-failed': facts(
    1,
    false,
    '--if-version or --context did not match; nothing was written',
  ),
  'not-a-number': facts(1, false, 'the value to increment is not a whole number'),
  'not-json': facts(1, false, 'json() was called for a value that is not JSON'),
  fenced: facts(1, false, 'the lock of the fence was released or lost; nothing was changed'),
  'lock-held': facts(5, true, 'another client holds the lock'),
  'lock-lost': facts(1, false, 'the lock was lost, because its holder was silent for too long'),
  'lease-lost': facts(1, false, 'the lease was released, or its holder was silent for too long'),
  'transaction-aborted': facts(
    1,
    true,
    'other writers got in the way each time; nothing was changed',
  ),
  compacted: facts(1, false, 'the changes since this position are no longer stored'),
  'clock-ahead': facts(1, false, "the client's clock is too far ahead"),
  'outcome-unknown': facts(2, false, 'no response in time; the request may still take effect'),
  'session-expired': facts(2, false, 'the outcome of a retried write can no longer be determined'),
  timeout: facts(3, true, 'no response in time; the request had no effect'),
  unauthorized: facts(1, false, 'the keys do not belong to this cluster'),
  'protocol-mismatch': facts(1, false, 'the other side uses an incompatible protocol version'),
  'member-removed': facts(
    1,
    false,
    'the node was removed from the cluster, and its data is no longer used',
  ),
  'storage-corrupt': facts(1, false, 'a file of a node is damaged; the node must be replaced'),
  'storage-format': facts(
    1,
    false,
    'the data directory was written by an incompatible version of dsys',
  ),
  'storage-foreign': facts(1, false, 'the data directory belongs to another cluster or node'),
  'storage-restored': facts(1, false, 'the data directory was restored from an older copy'),
  'storage-wiped': facts(1, false, 'the data directory is empty, but the node had data before'),
  'storage-locked': facts(5, false, 'another process uses the data directory'),
  'disk-full': facts(1, false, 'the disk is full; no acknowledged write is lost'),
  'memory-full': facts(
    1,
    false,
    'the heap of a node is full; reads still work, and usually deletes',
  ),
  'disk-failed': facts(1, false, 'the disk reported an error, and the node stopped'),
  declined: facts(1, false, 'the user answered no'),
  'not-as-expected': facts(1, false, 'a scenario or lesson did not end as it should'),
  'program-failed': facts(1, false, 'a program under test ended, or broke the protocol'),
  'not-simulated': facts(1, false, 'a simulated program uses something that is not simulated'),
  'not-deterministic': facts(
    1,
    false,
    'a simulated program does different things with the same seed',
  ),
  interrupted: facts(130, false, 'interrupted by Ctrl-C'),
  internal: facts(70, false, 'a bug in dsys'),
} as const satisfies Record<string, CodeFacts>;

export type ErrorCode = keyof typeof errorCodes;

/**
 * `failed`: the operation had no effect. `unknown`: it may have taken effect, or may do so later.
 */
export type FailureOutcome = 'failed' | 'unknown';

/** A command as data: the words after `dsys`, quoted where a shell needs it. */
export interface Command {
  readonly dsys: readonly string[];
}

/**
 * A hint for the user. Its commands are kept as data and completed when they are printed, because the
 * program may be `npx dsys` and the cluster may need `--name`.
 */
export type Advice = string | Command | readonly Advice[];

type Word = string | number;

/** A template tag that builds a command. In dsys`start ${nodes}`, each node becomes one argument. */
export function dsys(
  text: TemplateStringsArray,
  ...values: readonly (Word | readonly Word[])[]
): Command {
  const line = text.map((part, at) => part + [values[at] ?? []].flat().map(quoted).join(' '));
  return { dsys: line.join('').match(shellWords) ?? [] };
}

/** Parses a command line. Returns null if it is not a dsys command. */
export function commandIn(line: string): Command | null {
  const [program, ...words] = line.match(shellWords) ?? [];
  return program === 'dsys' && words.length > 0 ? { dsys: words } : null;
}

const shellWords = /(?:'[^']*'|\\.|[^\s'\\])+/g;

/** Quotes the word for a shell, if necessary. */
export function quoted(word: Word): string {
  const text = String(word);
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** A template tag that builds a hint, for example advice`start it: ${dsys`start node1`}`. */
export function advice(text: TemplateStringsArray, ...values: readonly (Word | Advice)[]): Advice {
  return text.flatMap((part, at) => {
    const value = values[at] ?? '';
    return [part, typeof value === 'number' ? String(value) : value];
  });
}

/** Marks a part of a hint that suggests a flag, for an error that commands without the flag can get too. */
export function ifFlag(flag: string, text: Advice): Advice {
  return Object.assign([text], { flag });
}

/** Removes the parts of a hint that suggest a flag other than these. */
export function adviceForFlags(text: Advice, flags: readonly string[]): Advice {
  if (typeof text === 'string' || 'dsys' in text) return text;
  if ('flag' in text && !flags.includes(String(text.flag))) return '';
  return text.map((piece) => adviceForFlags(piece, flags));
}

export function piecesOf(text: Advice): readonly (string | Command)[] {
  return typeof text === 'string' || 'dsys' in text ? [text] : text.flatMap(piecesOf);
}

/** Formats a hint as text. `commandLine` formats each command; by default, it begins with plain `dsys`. */
export function adviceText(
  text: Advice,
  commandLine = (command: Command): string => ['dsys', ...command.dsys].join(' '),
): string {
  return piecesOf(text)
    .map((piece) => (typeof piece === 'string' ? piece : commandLine(piece)))
    .join('');
}

export interface DsysErrorOptions {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: Advice;
  readonly outcome?: FailureOutcome;
  readonly details?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
  /** The wording for callers of the library, if the message or the hint mentions command-line flags. */
  readonly libraryWording?: Wording;
}

export interface Wording {
  readonly message?: string;
  readonly hint?: Advice;
}

/** The client library rejects only with this class. */
export class DsysError extends Error {
  override readonly name = 'DsysError';
  readonly code: ErrorCode;
  readonly hint: string;
  readonly retryable: boolean;
  readonly outcome: FailureOutcome;
  readonly details: Readonly<Record<string, unknown>>;
  readonly #advice: Advice;
  readonly #libraryWording: Wording;

  constructor(options: DsysErrorOptions) {
    // The message may quote an argument that is a URL with a password, given in the wrong place.
    const message = maskPasswords(options.message);
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.code = options.code;
    this.#advice = options.hint ?? '';
    this.#libraryWording = options.libraryWording ?? {};
    this.hint = adviceText(this.#advice);
    this.retryable = errorCodes[options.code].retryable;
    this.outcome = options.outcome ?? 'failed';
    this.details = maskDetails(options.details ?? {});
  }

  /** The hint as data. */
  get advice(): Advice {
    return this.#advice;
  }

  /** The message and the hint for library callers, which name options instead of command-line flags. */
  get libraryWording(): Wording {
    return this.#libraryWording;
  }

  /** Returns a copy of this error with some fields changed. */
  with(changes: Partial<DsysErrorOptions>): DsysError {
    const { code, message, advice: hint, outcome, details } = this;
    return errorOf({ code, message, hint, outcome, details, cause: this, ...changes });
  }

  /** A script may repeat what has failed or was unavailable, so an unknown outcome never has their codes. */
  get exitCode(): number {
    const { exit } = errorCodes[this.code];
    return this.outcome === 'unknown' && exit < exitCodes.bug ? exitCodes.unknown : exit;
  }
}

/**
 * Lets methods of DsysError create an instance without naming their own class. The bundler renames a class
 * that refers to itself, and Node.js would then print errors under the wrong name.
 */
function errorOf(options: DsysErrorOptions): DsysError {
  return new DsysError(options);
}

/** The error for an invalid command line. */
export function usageError(message: string, hint: Advice): DsysError {
  return new DsysError({ code: 'usage', message, hint });
}

/** The error for a key, value or option that is outside its limits. */
export function argumentError(message: string, hint: Advice): DsysError {
  return new DsysError({ code: 'invalid-argument', message, hint });
}

/** Returns the message of anything that was thrown. */
export function errorMessage(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

/** Returns null for an expected failure, and throws a bug again. Pass it to `catch`. */
export function ignoreFailure(cause: unknown): null {
  if (cause instanceof DsysError) return null;
  throw cause;
}

/** Masks the password in an address, even if the address is malformed or has no scheme. */
export function withoutPassword(url: string): string {
  return url.replace(/^((?:[^:@]*:\/+)?[^:]*):(?!\/\/).*@/s, '$1:***@');
}

/** Masks the passwords of all URLs in a text. Recognizes only complete URLs. */
export function maskPasswords(text: string): string {
  // Work word by word: a single pattern would take quadratic time on a long line of addresses.
  return text.replace(/\S+/g, (word) => {
    const end = word.lastIndexOf('@');
    const login = end === -1 ? null : /:\/\/[^:/]*:/.exec(word.slice(0, end));
    return login === null ? word : `${word.slice(0, login.index)}${login[0]}***${word.slice(end)}`;
  });
}

/**
 * Masks passwords in an error's details. `key` is left unchanged, because programs compare it with their own
 * keys. Non-enumerable properties are copied as they are.
 */
function maskDetails(details: DsysError['details']): DsysError['details'] {
  const masked = Object.defineProperties({}, Object.getOwnPropertyDescriptors(details));
  for (const [name, value] of Object.entries(details))
    if (typeof value === 'string' && name !== 'key')
      Reflect.set(masked, name, maskPasswords(value));
  return masked;
}
