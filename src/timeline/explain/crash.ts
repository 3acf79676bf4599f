// What a node did last before it crashed.

import type { Row } from '../diagram.ts';
import { type Finding, findingAt } from './findings.ts';

/** Enough log rows for an error with its stack trace. */
const rowsMax = 24;
const errorLine = /^\W*[\w.$]*(error|exception)\b.*:|\bpanic|\bfatal\b/i;

/** Explains the last crash of a node. Returns null if no node has crashed. */
export function explainCrash(
  past: readonly Row[],
): { readonly findings: readonly Finding[]; readonly rows: readonly Row[] } | null {
  const at = past.findLastIndex(
    ({ event }) => event.kind === 'condition' && event.condition === 'crashed',
  );
  const crash = past[at];
  if (crash === undefined) return null;
  const node = crash.from;
  const own = past
    .slice(0, at)
    .filter(({ from, to, isLost }) => from === node || (to === node && !isLost));
  // Look at what happened after the node last sent a message. The first message that it received after that
  // is the likely cause; later ones arrived while it was already printing its error.
  const sent = own.findLastIndex(({ from, to }) => from === node && to !== null);
  const since = own.slice(sent + 1);
  const received = since.find(({ to }) => to === node);
  const logs = since.filter(({ kind }) => kind === 'log').slice(-rowsMax);
  const error = lastErrorIn(logs);
  const findings = [
    ...(received
      ? [findingAt(received, `After its last message, ${node} was sent ${received.text}`, 'plain')]
      : []),
    ...(error ? [findingAt(error, `${node} logged: ${error.text}`, 'plain')] : []),
    findingAt(crash, `${node} crashed.`, 'failure'),
  ];
  return { findings, rows: logs };
}

/** The last line that names an error, or else the last one that is not empty. */
export function lastErrorIn(logs: readonly Row[]): Row | undefined {
  return (
    logs.findLast(({ text }) => errorLine.test(text)) ?? logs.findLast(({ text }) => text !== '')
  );
}
