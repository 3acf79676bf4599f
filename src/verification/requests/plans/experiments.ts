// Lists the races and faults for one target, from the calls that its requests cause without faults.

import type { Write } from '../../effects/changes.ts';
import type { CallFault } from '../../faults/planned-fault.ts';
import { isNamed, listWords } from '../../postgres/named-tables.ts';
import type { References, TrialResult } from '../checks/references.ts';
import type { Call, Place } from '../runs/observations.ts';
import { experimentTuning } from '../tuning.ts';
import type { TrialPlan } from './trial.ts';

const {
  raceSizeMax,
  raceHoldMsMin,
  raceHoldShareMax,
  overtakeMs,
  outageMs,
  repeatedFaults,
  loopStart,
} = experimentTuning;
const effects = {
  reset: { kind: 'connection', how: 'reset', afterBytes: 0 },
  close: { kind: 'connection', how: 'reset', afterBytes: 0, isOrderly: true },
  'http-error': { kind: 'connection', how: 'http-error', status: 503 },
  crash: { kind: 'crash' },
  deploy: { kind: 'deploy' },
} as const;

/**
 * All targets get the experiments of one round before any gets those of the next, so a budget cuts those that
 * find least. The first round has the first and the last write, where a check and its write or two commits
 * are split. The second has the other writes, and the third has crashes, reads and repeated faults.
 */
export type Rounds = readonly (readonly TrialPlan[])[];

/** The requests at once, and each of them held before each of its writes and before each commit. */
export async function listRaces(references: References): Promise<Rounds> {
  const { requests, sharedTables } = references.target;
  // Equal requests get one id, so that their orders are not tried separately.
  const ids = requests.map((one) => requests.find(({ hash }) => hash === one.hash)?.id ?? one.id);
  const all = requests.length === 1 ? references.twice.order : ids.slice(0, raceSizeMax);
  const firsts = [...new Set(all)];
  const alone = await Promise.all(firsts.map((id) => references.run({ order: [id] })));
  const durationsMs = alone.flatMap(({ attempts }) =>
    attempts.map(({ sentMs, endedMs }) => endedMs - sentMs),
  );
  const hasWebhooks = references.survey.requests.some(({ isWebhook }) => isWebhook);
  // By itself, a long poll takes its whole time. A hold that is a multiple of that would look like a hang.
  const holdMsMax = Math.floor(references.survey.settings.timeMs * raceHoldShareMax);
  const holdMs = Math.max(
    raceHoldMsMin,
    ...durationsMs.map((ms) => Math.min(holdMsMax, all.length * ms)),
  );
  const held = firsts.map((id, at) => {
    const order = [id, ...all.toSpliced(all.indexOf(id), 1)];
    const calls = selectCalls(references, alone[at] as TrialResult);
    // The others cannot notice a statement on another table, so a hold before the next one does the same.
    const matters = (call: Call) =>
      !sharedTables || call.name === 'COMMIT' || namesAny(call, sharedTables);
    const writes = calls.filter(isWriteOfRequest).filter(matters);
    const hold = ({ request }: Call, sent: readonly string[], ms: number) =>
      references.createPlan({ kind: 'race', order: sent }, [
        createFault(request, { kind: 'connection', how: 'delay' }, ms),
      ]);
    const holdCommit = ({ request }: Call) =>
      references.createPlan({ kind: 'race', order }, [
        createFault(request, { kind: 'backend', how: 'slow-commit' }, holdMs),
      ]);
    // `INSERT … SELECT max(number) + 1` reads and writes at once, so a hold before it shows nothing.
    const autocommits = writes.filter(
      ({ name, kinds, confirmation }) =>
        name !== 'COMMIT' && confirmation !== null && kinds.includes('slow-commit'),
    );
    const outsideAt = writes.findIndex(({ kinds }) => kinds.includes('http-error'));
    const overtaken =
      hasWebhooks && requests.length === 1 && outsideAt >= 0 ? writes.slice(outsideAt + 1) : [];
    const ofOthers = requests.flatMap((each) => (each.id === id ? [] : each.writes));
    return {
      promising: [
        ...(requests.length === 1 ? listWritesAfterJob(calls) : []).map((call) =>
          hold(call, [id], holdMs),
        ),
        ...firstAndLast(writes).map((call) => hold(call, order, holdMs)),
        ...firstAndLast(autocommits).map(holdCommit),
      ],
      others: [
        ...writes.slice(1, -1).map((call) => hold(call, order, holdMs)),
        ...autocommits.slice(1, -1).map(holdCommit),
        ...listLaterReads(calls, ofOthers).map((call) => hold(call, order, holdMs)),
        ...overtaken.map((call) => hold(call, [id], overtakeMs)),
      ],
    };
  });
  const atOnce = references.createPlan({ kind: 'race', order: all });
  const promising = held.flatMap((each) => each.promising);
  return [
    references.survey.runner.prefersHolds ? [...promising, atOnce] : [atOnce, ...promising],
    held.flatMap(({ others }) => others),
  ];
}

/** A reset at each call and each confirmation, a crash between lasting effects, and one reset repeatedly. */
export async function listFaults(references: References): Promise<Rounds> {
  const { once, survey } = references;
  const { faults, instancesMax } = survey.settings;
  const calls = selectCalls(references, await references.run(once));
  const plan = (place: Place, kind: keyof typeof effects, times = 1) =>
    faults.includes(kind)
      ? [
          references.createPlan({ ...once, kind: 'fault', times }, [
            createFault(place, effects[kind], outageMs),
          ]),
        ]
      : [];
  const atEach = (chosen: readonly Call[], kind: keyof typeof effects, times = 1) =>
    chosen
      .filter(({ kinds }) => kinds.includes(kind))
      .flatMap(({ request }) => plan(request, kind, times));
  const writes = calls.filter(({ isWrite }) => isWrite);
  const reads = calls.filter(({ isWrite }) => !isWrite);
  const confirm = (kind: keyof typeof effects) =>
    calls.flatMap(({ confirmation }) => (confirmation === null ? [] : plan(confirmation, kind)));
  // Writes come first, because they give the clearest counterexamples.
  const promising = [
    ...atEach(firstAndLast(writes), 'reset'),
    ...confirm('reset').slice(0, 1),
    ...confirm('close').slice(0, 1),
  ];
  const others = [
    ...atEach(writes.slice(1, -1), 'reset'),
    ...confirm('reset').slice(1),
    ...confirm('close').slice(1),
    ...atEach(calls, 'http-error'),
  ];
  const last = [
    ...atEach(
      writes.filter((_, at) => writes[at - 1]?.confirmation),
      'crash',
    ),
    ...atEach(
      calls.filter((call, at) => at === 0 || call.isWrite),
      'deploy',
    ),
    ...atEach(writes, 'close'),
    ...atEach(reads, 'reset'),
    // After a close, a driver either reports an error as after a reset, or repeats the read.
    ...atEach(firstAndLast(reads), 'close'),
    ...atEach(firstAndLast(calls.filter(isWriteOfRequest)), 'reset', instancesMax * repeatedFaults),
  ];
  return [promising, others, last];
}

/**
 * Returns the calls that a request causes: all until its response, and later ones that are not made
 * without it. Of the calls of a loop, only the first few and the last are kept.
 */
export function selectCalls(
  { survey, without, firstTime, exclusions }: References,
  { calls }: TrialResult,
): readonly Call[] {
  const idle = calls.filter(({ phase }) => phase === 'idle').map(({ shape }) => shape);
  const routine = new Set([...survey.idle.shapes, ...idle]);
  const anyway = Map.groupBy(without.calls, ({ shape }) => shape);
  // A poll such as `SELECT run_jobs()` has one shape, but it writes only if it finds work.
  const unwritten = new Set(
    calls.filter(({ hasWritten }) => !hasWritten).map(({ shape }) => shape),
  );
  const findsWork = ({ hasWritten, shape }: Call) =>
    hasWritten === true &&
    routine.has(shape) &&
    (unwritten.has(shape) || survey.idle.writes.length === 0);
  const working = new Set<string>();
  const caused = calls.filter((call) => {
    const { phase, name, shape, connection } = call;
    if (name === 'COMMIT') return working.delete(connection) || phase === 'request';
    const isCaused =
      phase === 'request' || findsWork(call) || !(routine.has(shape) || anyway.get(shape)?.pop());
    if (isCaused) working.add(connection);
    else if (call.hasWritten && routine.has(shape)) exclusions.add([{ name, reason: 'heartbeat' }]);
    return isCaused;
  });
  // All COMMITs have the same text, so those of five different transactions would look like a loop, and the
  // third would get no fault. The statement before each tells them apart.
  const keys = new Map(
    caused.map((call, at) => [
      call,
      call.name === 'COMMIT' ? `${caused[at - 1]?.shape};` : call.shape,
    ]),
  );
  // Nor must the poll that finds work count as the middle of a loop of idle ones.
  const loops = Map.groupBy(caused, (call) => `${keys.get(call)} ${call.confirmation?.shape}`);
  const kept = new Set(
    [...loops.values()].flatMap((loop) => [...loop.slice(0, loopStart), ...loop.slice(-1)]),
  );
  const selected = caused.filter((call) => kept.has(call));
  exclusions.add(
    caused.flatMap((call) => (kept.has(call) ? [] : { name: call.name, reason: 'loop' as const })),
  );
  if (firstTime === null) return selected;
  const { table, reads, usualShapes } = firstTime;
  const firstNew = selected.findIndex(({ isWrite, shape }) => isWrite && !usualShapes.has(shape));
  return selected.filter(({ isWrite, name }, at) =>
    isWrite ? table !== undefined && at >= firstNew : reads.includes(name),
  );
}

/** If work follows the response, any write to Redis may have enqueued it. It can then overtake these. */
function listWritesAfterJob(calls: readonly Call[]): readonly Call[] {
  const mayEnqueue = ({ kinds }: Call) => kinds.includes('early-job');
  const writes = calls.filter(isWriteOfRequest);
  const at = writes.findIndex(mayEnqueue);
  if (at < 0 || calls.every(({ phase }) => phase === 'request')) return [];
  return firstAndLast(writes.slice(at).filter((call) => !mayEnqueue(call)));
}

/**
 * A checkout may read the cart's total, and then its items, before it writes anything. Only a hold between
 * the two reads lets another request change both.
 */
function listLaterReads(calls: readonly Call[], ofOthers: readonly Write[]): readonly Call[] {
  const tables = ofOthers.map(({ table }) => table);
  const uses = calls.filter(
    (call) => call.phase === 'request' && (call.isWrite || namesAny(call, tables)),
  );
  return firstAndLast(uses.slice(1).filter(({ isWrite }) => !isWrite));
}

function namesAny({ name, shape }: Call, tables: readonly string[]): boolean {
  const words = listWords([name, shape]);
  return tables.some((table) => isNamed(table, words));
}

function firstAndLast(calls: readonly Call[]): readonly Call[] {
  return calls.filter((_, at) => at === 0 || at === calls.length - 1);
}

function isWriteOfRequest(call: Call): boolean {
  return call.phase === 'request' && call.isWrite;
}

function createFault(place: Place, effect: CallFault['effect'], durationMs: number): CallFault {
  return { trigger: { kind: 'call', ...place, when: 'before' }, effect, durationMs };
}
