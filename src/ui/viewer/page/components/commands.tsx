// Buttons that run dsys commands. Each shows its command, which can be copied to a terminal.

import { adviceText, dsys, errorMessage } from '../../../../foundation/errors.ts';
import { shortened } from '../../../../foundation/phrases.ts';
import { facts, post } from '../connection.ts';
import { useState } from '../preact.ts';

export type RunCommand = (words: readonly string[]) => Promise<Result>;

export interface Result {
  readonly command: string;
  readonly isDone: boolean;
  readonly isFailed: boolean;
  readonly text: string;
}

/** The command as it must be typed in a terminal. */
export function commandOf([verb = '', ...others]: readonly string[]): string {
  const name = facts.nameFlag ? ['--name', facts.nameFlag] : [];
  return adviceText(dsys`${[verb, ...name, ...others]}`);
}

interface CommandProps {
  readonly label: string;
  readonly words: readonly string[];
  /** Runs a command. Null for a run that cannot be changed, in which case the command is not offered. */
  readonly run: RunCommand | null;
  readonly isReady?: boolean;
  /** What the user must confirm before the command runs. Commands that remove nodes always ask. */
  readonly question?: string;
}

/** Ignores clicks while its command runs, so that a double click does not add two nodes. */
export function CommandButton(props: CommandProps) {
  const { label, words, run, isReady = true, question = questionBefore(words) } = props;
  const [running, setRunning] = useState('');
  const command = commandOf(words);
  const isRunning = running === command;
  const onClick = (): void => {
    if (isRunning || (question !== null && !confirm(`${question}\n\n${command}`))) return;
    setRunning(command);
    void run?.(words).finally(() => setRunning(''));
  };
  // Unlike `disabled`, `aria-disabled` lets the button keep the focus.
  return (
    <button type="button" disabled={!isReady} aria-disabled={isRunning} onClick={onClick}>
      {label}
    </button>
  );
}

function questionBefore([verb, node, flag]: readonly string[]): string | null {
  if (verb === 'replace')
    return `Give ${node} an empty disk? This is refused unless the other nodes can restore its data.`;
  if (verb !== 'leave') return null;
  return flag === '--force'
    ? `Remove ${node} without moving its data? Writes that only it has may be lost.`
    : `Remove ${node} from the cluster? Its data moves to the other nodes, and its directory is deleted.`;
}

export function CommandRow(props: CommandProps) {
  const [isCopied, setCopied] = useState(false);
  const command = commandOf(props.words);
  if (props.run === null) return null;
  return (
    <div class="command">
      <CommandButton {...props} />
      <code title={command}>
        {command
          .split(/(--\S+)/)
          .map((part, at) => (at % 2 === 0 ? part : <span key={at}>{part}</span>))}
      </code>
      <button
        type="button"
        class="copy"
        aria-label={`Copy ${command}`}
        onClick={() => {
          void navigator.clipboard.writeText(command).then(() => setCopied(true));
          setTimeout(() => setCopied(false), 1500);
        }}
      >
        {isCopied ? 'copied' : 'copy'}
      </button>
    </div>
  );
}

export function ResultLine(props: {
  readonly result: Result | null;
  readonly onDismiss: () => void;
}) {
  const { result, onDismiss } = props;
  return (
    <output class={result?.isFailed ? 'result failed' : 'result'}>
      {result === null && <span class="hint">A button runs the command beside it.</span>}
      {result !== null && (
        <>
          <code>{shortened(result.command, commandLengthMax)}</code>
          <span>{result.isDone ? result.text : 'running…'}</span>
        </>
      )}
      {result?.isDone && (
        <button type="button" aria-label="Dismiss" title="Dismiss (Esc)" onClick={onDismiss} />
      )}
    </output>
  );
}

/** Sends a command to the server. Errors have the message and the hint that the command line prints. */
export async function send(path: string, body: unknown, command: string): Promise<Result> {
  try {
    const { exitCode, json } = (await post(path, body)) as { exitCode: number; json: unknown };
    return { command, isDone: true, isFailed: exitCode !== 0, text: textOf(json) };
  } catch (cause) {
    return { command, isDone: true, isFailed: true, text: errorMessage(cause) };
  }
}

/**
 * Asks a live cluster to sample the replicas of this key. Errors are ignored, because the header reports a
 * lost server.
 */
export async function selectKey(key: string): Promise<void> {
  await send('/select', key, '');
}

interface CommandResponse {
  readonly error?: { readonly message: string; readonly hint?: string };
  readonly found?: boolean;
  readonly siblings?: readonly (string | null)[];
  readonly siblingEncodings?: readonly (string | null)[];
  readonly encoding?: string;
  readonly kept?: string | null;
  readonly value?: string | null;
}

function textOf(json: unknown): string {
  const { error, found, value, encoding, siblings, siblingEncodings, kept } = (json ??
    {}) as CommandResponse;
  if (error !== undefined) return [error.message, error.hint].filter(Boolean).join('\n');
  if (typeof kept === 'string') return `done; the old directory was moved to ${kept}`;
  if (siblings !== undefined) {
    const values = siblings.map((each, at) =>
      formatValue(each ?? '(deleted)', siblingEncodings?.[at]),
    );
    return [`${values.length} concurrent values:`, ...values].join('\n');
  }
  if (found === false) return 'the key does not exist';
  return value === undefined || value === null ? 'done' : formatValue(value, encoding);
}

function formatValue(value: string, encoding: string | null | undefined): string {
  return `${encoding ? 'binary data, in Base64: ' : ''}${shortened(value, valueLengthMax)}`;
}

const valueLengthMax = 2000;
const commandLengthMax = 200;
