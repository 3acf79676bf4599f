// What the clients of a test's cluster have done since its start or its last reset, and the verdict on it.
// The cluster records all its clients, also other processes, so a value that none of them wrote is a
// violation.

import { checkText } from '../checkers/check.ts';
import { resultLines } from '../checkers/check-report.ts';
import { evidenceLines } from '../checkers/evidence.ts';
import type { Operation } from '../checkers/history.ts';
import { type HistoryResult, withFindings } from '../checkers/result.ts';
import { stepsOf } from '../checkers/store/accesses.ts';
import type { RecordedCall } from '../client/recording-client.ts';
import { type Cluster, consensusOf } from '../cluster/cluster.ts';
import { readEvents } from '../cluster/events.ts';
import {
  historyOfRecording,
  type Recording,
  readRecording,
  recordingStart,
  startRecording,
} from '../cluster/recording.ts';
import { invalidHistory } from '../cluster/run-timeline.ts';
import { DsysError } from '../errors.ts';
import { monotonicMs } from '../real-time.ts';
import { latestCalls } from '../world/recorded-calls.ts';
import type { CheckedCalls, CheckOptions } from './api.ts';
import type { Reproduction } from './reproduction.ts';

const simulateMsDefault = 3000;
const checkMsMax = 30_000;
const memoryBytesMax = 400_000_000;

export class TestHistory {
  /** The last reset. Its calls are the writes that may still take effect afterwards. */
  #since: Recording;

  constructor(cluster: Cluster) {
    startRecording(cluster, true);
    this.#since = readRecording(cluster);
  }

  /** All keys have been deleted. */
  reset(cluster: Cluster): void {
    const { calls, bytes } = this.#read(cluster);
    // A write that has not arrived during a whole test will not arrive in the next one either.
    const open = calls.filter((each) => each.call >= this.#since.start.micros && isOpenWrite(each));
    this.#since = { start: recordingStart(cluster, true), calls: open, bytes };
  }

  async check(cluster: Cluster, options: CheckOptions): Promise<CheckedCalls> {
    // Programs can use etcd with its own clients, which dsys does not see.
    const { allowUnwritten = cluster.file.etcd !== undefined } = options;
    const recording = this.#read(cluster);
    const { history, operations, excluded, context } = historyOfRecording(cluster, recording, {
      isComplete: !allowUnwritten,
    });
    const endsAt = monotonicMs() + checkMsMax;
    const budget = { memoryBytesMax, isOver: () => monotonicMs() > endsAt };
    const checked = checkText(history, { budget, model: 'register' });
    if ('kind' in checked) throw invalidHistory('the recorded history', checked);
    const result = withFindings(checked, context);
    if (result.verdict === 'valid') return { operations, excluded, evidence: result.evidence };
    if (result.verdict === 'unknown') throw inconclusive(result);
    const { simulateMs = simulateMsDefault } = options;
    throw violation(result, await reproduce(cluster, recording, result.witness ?? [], simulateMs));
  }

  #read(cluster: Cluster): Recording {
    const { start, calls: open, bytes: from } = this.#since;
    const { calls, bytes } = readRecording(cluster, from);
    // A call that began before the reset may have taken effect before it, too.
    const current = latestCalls([...open, ...calls]).flatMap((each) => {
      if (each.call >= start.micros) return [each];
      return isWrite(each) && each.outcome !== 'failed' ? [asOpenWrite(each)] : [];
    });
    return { start, calls: current, bytes };
  }
}

function isWrite({ accesses }: RecordedCall): boolean {
  return accesses.some((each) => 'write' in each || 'delta' in each);
}

function isOpenWrite(call: RecordedCall): boolean {
  const isTentative = call.consistency === 'one' && call.outcome === 'ok';
  return isWrite(call) && (call.outcome === 'unknown' || isTentative);
}

function asOpenWrite(call: RecordedCall): RecordedCall {
  return { ...call, outcome: 'unknown', return: null };
}

function detailsOf({ why, unchecked, warnings, ...details }: HistoryResult) {
  return details;
}

function inconclusive(result: HistoryResult): DsysError {
  const opening =
    result.evidence.checked === 0 ? 'nothing was checked' : 'the check has no verdict';
  return new DsysError({
    code: 'not-as-expected',
    message: [`${opening}: ${result.why}`, ...evidenceLines(result.evidence)].join('\n'),
    hint: 'call check() after the test has read and written keys, and before reset()',
    details: detailsOf(result),
  });
}

function violation(result: HistoryResult, { text, ...found }: Partial<Reproduction>): DsysError {
  const lines = [...resultLines(result), ...(text === undefined ? [] : [text])];
  const isUnwritten = result.anomalies?.[0]?.name === 'unwritten-read';
  return new DsysError({
    code: 'not-as-expected',
    message: `what the clients saw is not linearizable: ${lines.join('\n')}`,
    hint: isUnwritten
      ? 'if a client that connects by `addresses` has written it, use check({ allowUnwritten: true })'
      : 'details has the operations',
    details: { ...detailsOf(result), ...found },
  });
}

/** Whatever goes wrong here must not hide the verdict. */
async function reproduce(
  cluster: Cluster,
  { start, calls: all }: Recording,
  witness: readonly Operation[],
  timeMs: number,
): Promise<Partial<Reproduction>> {
  if (witness.length === 0) return {};
  const end = witness.reduce((last, { times }) => Math.max(last, times[1] ?? times[0]), 0);
  const keys = new Set(witness.flatMap((each) => each.key ?? stepsOf(each).map(([, key]) => key)));
  const calls = all
    .filter(({ call }) => call <= start.micros + end)
    .map((call) => ({ ...call, accesses: call.accesses.filter(({ key }) => keys.has(key)) }));
  const { nodes, paths } = cluster;
  const events = readEvents(paths);
  const happened = { nodes, consensus: consensusOf(cluster), start, events, calls };
  const { reproduce: search } = await import('./reproduction.ts');
  return search(cluster, happened, timeMs).catch((cause) => ({
    text: `it cannot be simulated: ${cause}`,
  }));
}
