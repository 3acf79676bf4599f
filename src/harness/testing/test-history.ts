// What the clients of a test's cluster have done since its start or its last reset, and the verdict on it.
// The cluster records all its clients, even in other processes, so a value that none of them wrote is a
// violation.

import { type Cluster, consensusOf } from '../../cluster/cluster.ts';
import { readEvents } from '../../cluster/events.ts';
import { isRunning } from '../../cluster/processes/node-process.ts';
import { nowMicros, type RecordedCall } from '../../database/client/recording-client.ts';
import { DsysError } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { errorWithArtifacts, type FailureReport } from '../../verification/artifacts/artifacts.ts';
import { checkText } from '../../verification/checkers/check.ts';
import { evidenceLines, type Omission } from '../../verification/checkers/evidence.ts';
import type { Operation } from '../../verification/checkers/history/history.ts';
import { resultLines } from '../../verification/checkers/report.ts';
import { type HistoryResult, withFindings } from '../../verification/checkers/result.ts';
import { stepsOf } from '../../verification/checkers/store/accesses.ts';
import {
  callsSince,
  latestCalls,
  mayHaveWritten,
} from '../../verification/recordings/recorded-calls.ts';
import { partsOfCluster, reportOfHistory } from '../explain/failure-reports.ts';
import {
  historyOfRecording,
  type Recording,
  readBackWrites,
  readRecording,
  recordingStart,
  startRecording,
} from '../runs/stored/recording.ts';
import { invalidHistory } from '../runs/stored/run-timeline.ts';
import type { CheckedCalls, CheckOptions } from './api.ts';
import type { Reproduction } from './reproduction.ts';

const simulateMsDefault = 3000;
const checkMsMax = 30_000;
const memoryBytesMax = 400_000_000;

export class TestHistory {
  /** The recording as of the last reset. Its calls are the writes that may still take effect afterwards. */
  #since: Recording;
  /** The values that were written before the last reset, in the form that `valuesOf` returns. */
  readonly #olderValues = new Set<string>();

  constructor(cluster: Cluster) {
    startRecording(cluster, true);
    this.#since = readRecording(cluster);
  }

  async reset(cluster: Cluster, deleteAllKeys: () => Promise<unknown>): Promise<void> {
    const deletionMicros = nowMicros();
    await deleteAllKeys();
    const { start: last, calls, bytes } = this.#read(cluster);
    const start = recordingStart(cluster, true);
    const isHealthy = last.faults.length + start.faults.length === 0 && allNodesRun(cluster);
    const mayOutlast = (write: RecordedCall): boolean => {
      if (!isOpen(write)) return (write.return ?? 0) >= deletionMicros && leavesValue(write);
      // Keep a write without a response, because it may still take effect. The exception is one that was sent
      // before the previous reset, if the cluster was healthy: by now it would have taken effect.
      return write.call >= last.micros || !isHealthy;
    };
    const writes = calls.filter(mayHaveWritten);
    for (const value of valuesOf(writes, 'write')) this.#olderValues.add(value);
    this.#since = { start, calls: writes.filter(mayOutlast), bytes };
  }

  /** Checks the history. A failure is saved in the directory `artifacts`, if one is given. */
  async check(
    cluster: Cluster,
    options: CheckOptions,
    artifacts: string | null,
  ): Promise<CheckedCalls> {
    const { start, calls } = this.#read(cluster);
    const doubt = await readBackWrites(
      cluster,
      calls.filter(({ call }) => call >= start.micros),
    );
    // Programs can use etcd with its own clients, which dsys does not see.
    const { allowUnwritten } = options;
    const isPartial = allowUnwritten ?? cluster.file.etcd !== undefined;
    const { omitted, ...recording } = this.#withoutOlderReads(this.#read(cluster));
    const { history, operations, excluded, context } = historyOfRecording(cluster, recording, {
      isComplete: !isPartial,
      doubt,
    });
    const endsAt = monotonicMs() + checkMsMax;
    const budget = { memoryBytesMax, isOver: () => monotonicMs() > endsAt };
    const checked = checkText(history, { budget, model: 'register', allowUnwritten });
    if ('kind' in checked) throw invalidHistory('the recorded history', checked);
    const result = withFindings(withFindings(checked, context), {
      omitted: [omitted],
      answered: omitted.operations,
    });
    if (result.verdict === 'valid') return { operations, excluded, evidence: result.evidence };
    const { simulateMs = simulateMsDefault } = options;
    const { yaml, ...found } = await reproduce(
      cluster,
      recording,
      result.witness ?? [],
      simulateMs,
    );
    const error = result.verdict === 'unknown' ? inconclusive(result) : violation(result, found);
    if (artifacts === null) throw error;
    const source = { name: 'test', text: history, run: null, directory: null, model: 'register' };
    throw await errorWithArtifacts(error, artifacts, {
      ...reportOfHistory('cluster check', { ...source, ...context }, result),
      ...partsOfCluster(cluster),
      ...(yaml !== undefined && { replay: { format: 'yaml', text: yaml } }),
    });
  }

  /** The history so far, unchecked. */
  parts(cluster: Cluster): Pick<FailureReport, 'history'> {
    const recording = this.#withoutOlderReads(this.#read(cluster));
    const isComplete = cluster.file.etcd === undefined;
    const { history, context } = historyOfRecording(cluster, recording, { isComplete });
    return { history: { text: history, summary: { model: 'register', ...context } } };
  }

  #read(cluster: Cluster): Recording {
    const { start, calls: open, bytes: from } = this.#since;
    const { calls, bytes } = readRecording(cluster, from);
    return { start, calls: callsSince(latestCalls([...open, ...calls]), start.micros), bytes };
  }

  /** Leaves out reads of values from before the reset, which a lagging replica may still have. */
  #withoutOlderReads(recording: Recording): Recording & { readonly omitted: Omission } {
    const current = new Set(valuesOf(recording.calls, 'write'));
    const isOlder = (value: string) => this.#olderValues.has(value) && !current.has(value);
    const calls = recording.calls.filter(
      (each) => each.consistency !== 'one' || !valuesOf([each], 'read').some(isOlder),
    );
    const reason = 'reads at level one of values from before the reset';
    const operations = recording.calls.length - calls.length;
    return { ...recording, calls, omitted: { reason, operations } };
  }
}

/** Returns each key and value that the calls read or wrote, encoded as one string. */
function valuesOf(calls: readonly RecordedCall[], field: 'read' | 'write'): readonly string[] {
  return calls
    .flatMap(({ accesses }) => accesses.filter((each) => typeof each[field] === 'string'))
    .map((each) => JSON.stringify([each.key, each[field]]));
}

function isOpen({ outcome, consistency }: RecordedCall): boolean {
  return outcome === 'unknown' || consistency === 'one';
}

function leavesValue({ accesses }: RecordedCall): boolean {
  return accesses.some(({ write }) => typeof write === 'string');
}

function allNodesRun({ paths, nodes }: Cluster): boolean {
  return nodes.every((node) => isRunning(paths, node));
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

/** Tries to reproduce the violation in the simulator. An error here must not hide the verdict. */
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
