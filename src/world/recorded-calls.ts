// Turns the calls that clients have recorded into the operations of a history, for the model `register`.

import type { RecordedCall } from '../client/recording-client.ts';
import type { Recorded } from './recorder.ts';

export type Call = Exclude<RecordedCall, { excluded: true }>;

/** Without the calls of keys that cannot be judged, which are `excluded`. */
export function judgeable(recorded: readonly RecordedCall[]): {
  readonly calls: readonly Call[];
  readonly excluded: readonly string[];
} {
  const excluded = new Set(recorded.filter((call) => 'excluded' in call).map(({ key }) => key));
  const calls = recorded.filter(
    (call): call is Call => !('excluded' in call) && !excluded.has(call.key),
  );
  return { calls, excluded: [...excluded].sort() };
}

export function operationsOf(calls: readonly Call[], startMicros: number): readonly Recorded[] {
  const clients = [...new Set(calls.map(({ client }) => client))];
  const operations = calls.map(({ client, key, f, value, outcome, ...times }) => ({
    client: clients.indexOf(client) + 1,
    f,
    key,
    input: value,
    call: times.call - startMicros,
    return: times.return - startMicros,
    outcome,
    output: f === 'read' ? value : null,
  }));
  return [...writtenElsewhere(calls), ...operations];
}

/** Values that were there before, or come from programs that are not recorded. */
function writtenElsewhere(calls: readonly Call[]): readonly Recorded[] {
  const written = new Set<string>();
  const idOf = ({ key, value }: Call) => JSON.stringify([key, value]);
  for (const call of calls) if (call.f !== 'read') written.add(idOf(call));
  const unexplained = new Map<string, Call>();
  for (const call of calls)
    if (call.value !== null && !written.has(idOf(call))) unexplained.set(idOf(call), call);
  return [...unexplained.values()].map(({ key, value }) => ({
    client: 0,
    f: 'write',
    key,
    input: value,
    call: 0,
    return: null,
    outcome: 'unknown',
    output: null,
  }));
}
