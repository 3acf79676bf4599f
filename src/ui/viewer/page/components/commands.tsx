// Buttons that run dsys commands. Each shows its command, which can be copied to a terminal.

import { adviceText, dsys } from '../../../../foundation/errors.ts';
import { shortened } from '../../../../foundation/phrases.ts';
import { useState } from '../preact.ts';

export type RunCommand = (words: readonly string[]) => Promise<Result>;

export interface Result {
  readonly command: string;
  readonly isDone: boolean;
  readonly isFailed: boolean;
  readonly text: string;
}

export const commandOf = (words: readonly string[]): string => adviceText(dsys`${words}`);

export function CommandRow(props: {
  readonly label: string;
  readonly words: readonly string[];
  /** Runs a command. Null for a run that cannot be changed, in which case the command is not offered. */
  readonly run: RunCommand | null;
  readonly isReady?: boolean;
  /** What the user must confirm before the command runs. */
  readonly question?: string;
}) {
  const { label, words, run, isReady = true, question } = props;
  const [isCopied, setCopied] = useState(false);
  const command = commandOf(words);
  if (run === null) return null;
  const onClick = (): void => {
    if (question === undefined || confirm(`${question}\n\n${command}`)) void run(words);
  };
  return (
    <div class="command">
      <button type="button" disabled={!isReady} onClick={onClick}>
        {label}
      </button>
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

export function ResultLine({ result }: { readonly result: Result | null }) {
  return (
    <output class={result?.isFailed ? 'result failed' : 'result'}>
      {result === null && <span class="hint">A button runs the command beside it.</span>}
      {result !== null && (
        <>
          <code>{result.command}</code>
          <span>{result.isDone ? result.text : 'running…'}</span>
        </>
      )}
    </output>
  );
}

/** Sends a command to the server. Errors have the message and the hint that the command line prints. */
export async function send(path: string, body: unknown, command: string): Promise<Result> {
  try {
    const response = await fetch(path, {
      method: 'POST',
      body: JSON.stringify(body),
    });
    const { exitCode, json } = (await response.json()) as { exitCode: number; json: unknown };
    return { command, isDone: true, isFailed: exitCode !== 0, text: textOf(json) };
  } catch {
    const text = 'the server of this page does not answer';
    return { command, isDone: true, isFailed: true, text };
  }
}

/**
 * Asks a live cluster to sample the replicas of this key. Errors are ignored, because the header reports a
 * lost server.
 */
export async function selectKey(key: string): Promise<void> {
  await send(`/select?token=${location.hash.slice(1)}`, key, '');
}

export interface StoredKeys {
  /** Absent if the keys cannot be listed. */
  readonly keys?: readonly string[];
  readonly hasMore?: boolean;
}

/** Asks a live cluster for its first keys with this prefix. */
export function fetchKeys(prefix: string): Promise<StoredKeys> {
  return fetch(`/keys?token=${location.hash.slice(1)}`, {
    method: 'POST',
    body: JSON.stringify(prefix),
  })
    .then((response) => response.json() as Promise<StoredKeys>)
    .catch(() => ({}));
}

interface CommandResponse {
  readonly error?: { readonly message: string; readonly hint?: string };
  readonly found?: boolean;
  readonly value?: string | null;
}

function textOf(json: unknown): string {
  const { error, found, value } = (json ?? {}) as CommandResponse;
  if (error !== undefined) return [error.message, error.hint].filter(Boolean).join('\n');
  if (found === false) return 'the key does not exist';
  return value === undefined || value === null ? 'done' : shortened(value, valueLengthMax);
}

const valueLengthMax = 2000;
