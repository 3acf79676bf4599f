// The file of a failed run: its plan, its failure, and a line of description. `dsys sim` writes it,
// `dsys replay` reads it, and test/simulation/cluster/regressions keeps the files of bugs that are fixed.

import { featureLevelOfThisBuild, features } from '../../../core/model/control-row.ts';
import { compareIds, type NodeId, nodeId, tick } from '../../../core/model/ids.ts';
import type { Bounds } from '../../../core/model/limits.ts';
import { consistencies } from '../../../core/model/operation.ts';
import { type PbftBounds, pbftBounds } from '../../../core/pbft/contract.ts';
import { advice, dsys } from '../../../foundation/errors.ts';
import { faultKinds } from '../../../foundation/faults/kinds.ts';
import { MalformedFault, readFault } from '../../../foundation/faults/read-fault.ts';
import { readLatencies } from '../../../foundation/wire/cluster-file.ts';
import {
  formatJsonFile,
  type JsonField,
  parseJsonFile,
} from '../../../foundation/wire/json-file.ts';
import { memberNames } from '../machines/initial-cluster.ts';
import { type Failure, type InvariantName, invariantNames } from '../outcome.ts';
import { smallLimits } from './generate-bounds.ts';
import {
  allowsRangeDelete,
  classOf,
  hasPrefix,
  kindsOf,
  operationKinds,
} from './generate-operations.ts';
import { deadNodeTimeoutMs, smallClockErrors } from './generate-plan.ts';
import type {
  Clocks,
  DiskDelay,
  NetworkConditions,
  OperationKind,
  Plan,
  PlannedOperation,
  ScheduledFault,
} from './plan.ts';
import { lastingChanges, lastingKinds, lastingTargets } from './plan.ts';

export interface PlanFile {
  readonly schema: 1;
  /** A human-readable description of the failure. */
  readonly story: string;
  /** The failure when the file was written. */
  readonly failure: ExpectedFailure | null;
  readonly plan: Plan;
}

export type ExpectedFailure = Pick<Failure, 'kind' | 'invariant' | 'message'>;

const formatPage = 'docs/internals/cluster-simulator.md';
const hint = advice`see ${formatPage} for the format, or write a new file with ${dsys`sim`}`;
const kinds: readonly Failure['kind'][] = ['correctness', 'liveness', 'crash'];

/** Throws `config-invalid` with the path, the field, and what is wrong with it. */
export function parsePlanFile(text: string, path: string): PlanFile {
  const root = parseJsonFile(text, { path, hint, schema: 1 });
  root.only(['schema', 'story', 'failure', 'plan']);
  return {
    schema: 1,
    story: root.at('story').text('text', () => true),
    failure: readFailure(root.at('failure')),
    plan: readPlan(root.at('plan')),
  };
}

export function formatPlanFile(file: PlanFile): string {
  return formatJsonFile(file);
}

function readFailure(field: JsonField): ExpectedFailure | null {
  if (field.value === null) return null;
  field.only(['kind', 'invariant', 'message']);
  const isKind = (text: string): boolean => kinds.includes(text as Failure['kind']);
  const isName = (text: string): boolean => invariantNames.includes(text as InvariantName);
  return {
    kind: field.at('kind').text(kinds.join(', '), isKind) as Failure['kind'],
    invariant: field.at('invariant').text('the name of an invariant', isName) as InvariantName,
    message: field.at('message').text('text', () => true),
  };
}

// Reads a plan from a file. Every field is checked here, so a run never gets a plan that could not
// have been generated. Unknown fields are errors.

/** The allowed cluster sizes. One node cannot test consensus, and more than nine are too slow. */
export const nodesRange = { min: 2, max: 9 } as const;
/** Ten million ticks are about a day of virtual time. */
export const ticksRange = { min: 1, max: 10_000_000 } as const;
const partitionsMax = 64;
const delayTicksMax = 1000;
const lastingDelayMsMax = 10_000;
const lazyMax = 0.95;
const turnsMax = 1000;
const boundsMax = 2 ** 40;
const seedCharsMax = 200;
/** The largest clock offset that a plan may have: one year. */
const clockOffMsMax = 31_536_000_000;

const planFields: readonly (keyof Plan)[] = [
  'schema',
  'seed',
  'nodes',
  'ticks',
  'partitions',
  'replicationFactor',
  'resolver',
  'leaders',
  'zones',
  'latencies',
  'deadNodeTimeoutMs',
  'featureLevel',
  'limits',
  'pbft',
  'network',
  'disk',
  'pace',
  'clocks',
  'mix',
  'faults',
  'operations',
  'snapshotMs',
  'lasting',
];

/** Throws `config-invalid`, which names the field, what was expected and what was found. */
function readPlan(field: JsonField): Plan {
  field.only(planFields).at('schema').whole(1, 1);
  const nodes = field.at('nodes').whole(nodesRange.min, nodesRange.max);
  const ticks = field.at('ticks').whole(ticksRange.min, ticksRange.max);
  const members = readNames(field.at('faults'), nodes);
  const snapshotMs = field.at('snapshotMs').ifPresent((ms) => ms.whole(1, lastingDelayMsMax));
  return {
    schema: 1,
    seed: field.at('seed').text(`1 to ${seedCharsMax} characters`, isSeed),
    nodes,
    ticks,
    partitions: field.at('partitions').whole(1, partitionsMax),
    replicationFactor: field.at('replicationFactor').whole(1, nodes),
    resolver: field.at('resolver').text('lww', isResolver) as Plan['resolver'],
    leaders: readLeaders(field.at('leaders')),
    ...readZones(field),
    ...readSettings(field),
    limits: readBounds(field.at('limits')),
    ...readPbft(field.at('pbft')),
    network: readNetwork(field.at('network')),
    disk: readDisk(field.at('disk')),
    pace: { lazy: field.at('pace').only(['lazy']).at('lazy').real(0, lazyMax) },
    clocks: readClocks(field.at('clocks')),
    mix: readMix(field.at('mix')),
    faults: readFaults(field.at('faults'), { members, ticks }),
    operations: readOperations(field.at('operations'), { members, ticks }),
    ...(snapshotMs && { snapshotMs }),
    ...readLasting(field.at('lasting')),
  };
}

function readLasting(field: JsonField): Pick<Plan, 'lasting'> {
  if (field.value === undefined) return {};
  field.only(['keepsFaults', 'delayMs', 'diskMs', 'changeBefore', 'changeAfter', 'faults']);
  const keeps = field.at('keepsFaults');
  const lasting = {
    keepsFaults: typeof keeps.value === 'boolean' ? keeps.value : keeps.refuse('true or false'),
    delayMs: field.at('delayMs').whole(0, lastingDelayMsMax),
    diskMs: field.at('diskMs').whole(0, lastingDelayMsMax),
    changeBefore: readWord(field.at('changeBefore'), lastingChanges),
    faults: field
      .at('faults')
      .list()
      .map((item) => ({
        kind: readWord(item.only(['kind', 'target']).at('kind'), lastingKinds),
        target: readWord(item.at('target'), lastingTargets),
      })),
    changeAfter: readWord(field.at('changeAfter'), lastingChanges),
  };
  return { lasting };
}

function readZones(field: JsonField): Pick<Plan, 'zones' | 'latencies'> {
  const readZone = (zone: JsonField) =>
    zone.text('the name of a zone', (text) => /^.{1,64}$/.test(text));
  const zones = field.at('zones').ifPresent((all) => all.list().map(readZone));
  const latencies = field.at('latencies').ifPresent(readLatencies);
  return { ...(zones && { zones }), ...(latencies && { latencies }) };
}

/** Older files do not have this field; leaders were always spread then. */
function readLeaders(field: JsonField): Plan['leaders'] {
  const isLeaders = (text: string): boolean => text === 'together' || text === 'spread';
  if (field.value === undefined) return 'spread';
  return field.text('together or spread', isLeaders) as Plan['leaders'];
}

/** Optional, because older files do not have these fields. */
function readSettings(field: JsonField): Pick<Plan, 'deadNodeTimeoutMs' | 'featureLevel'> {
  const timeout = field.at('deadNodeTimeoutMs');
  const level = field.at('featureLevel');
  return {
    deadNodeTimeoutMs:
      timeout.value === undefined ? deadNodeTimeoutMs : timeout.whole(1, Number.MAX_SAFE_INTEGER),
    featureLevel:
      level.value === undefined
        ? featureLevelOfThisBuild
        : level.whole(features.baseline, featureLevelOfThisBuild),
  };
}

/** Optional, because older files do not have this field. */
function readClocks(field: JsonField): Clocks {
  if (field.value === undefined) return smallClockErrors;
  field.only(['offMsMax', 'clientsOffMs']);
  return {
    offMsMax: field.at('offMsMax').whole(0, clockOffMsMax),
    clientsOffMs: field
      .at('clientsOffMs')
      .list()
      .map((item) => item.whole(-clockOffMsMax, clockOffMsMax)),
  };
}

/** Names of the initial members and of those that join. */
function readNames(field: JsonField, nodes: number): readonly NodeId[] {
  const joining = field.list().flatMap((item): NodeId[] => {
    const fault = item.at('fault');
    if (fault.at('kind').value !== 'join') return [];
    const isName = (text: string): boolean => /^node[1-9]\d{0,3}$/.test(text);
    const others = fault.at('others').ifPresent((all) => all.list()) ?? [];
    return [fault.at('node'), ...others].map((name) =>
      nodeId(name.text('node1, node2, …', isName)),
    );
  });
  return [...new Set([...memberNames(nodes), ...joining])].sort(compareIds);
}

export function isSeed(text: string): boolean {
  return text.length > 0 && text.length <= seedCharsMax;
}

const isResolver = (text: string): boolean => text === 'lww';

function readBounds(field: JsonField): Partial<Bounds> {
  const names = Object.keys(smallLimits) as (keyof Bounds)[];
  // Older files have `stableTicks`, a limit that no longer exists.
  field.only([...names, 'stableTicks']);
  const drawn: Partial<Record<keyof Bounds, number>> = {};
  for (const name of names) {
    const bound = field.at(name);
    if (bound.value !== undefined)
      drawn[name] = bound.whole(name === 'logEntriesTrailing' ? 0 : 1, boundsMax);
  }
  return drawn;
}

function readPbft(field: JsonField): Pick<Plan, 'pbft'> {
  if (field.value === undefined) return {};
  const names = Object.keys(pbftBounds) as (keyof PbftBounds)[];
  field.only(names);
  const bounds = names.map((name) => [name, field.at(name).whole(1, boundsMax)] as const);
  return { pbft: Object.fromEntries(bounds) as Record<keyof PbftBounds, number> };
}

function readNetwork(field: JsonField): NetworkConditions {
  field.only(['delayMin', 'delayMax', 'loss', 'dup', 'reorder', 'heldFrames']);
  const share = (name: string) => field.at(name).real(0, 1);
  const shares = { loss: share('loss'), dup: share('dup'), reorder: share('reorder') };
  const heldFrames = field.at('heldFrames').ifPresent((count) => count.whole(1, boundsMax));
  return { ...readDelay(field), ...shares, ...(heldFrames && { heldFrames }) };
}

function readDisk(field: JsonField): DiskDelay {
  return readDelay(field.only(['delayMin', 'delayMax']));
}

function readDelay(field: JsonField): DiskDelay {
  const delayMin = field.at('delayMin').whole(0, delayTicksMax);
  return { delayMin, delayMax: field.at('delayMax').whole(delayMin, delayTicksMax) };
}

function readMix(field: JsonField): Plan['mix'] {
  field.only(faultKinds);
  const drawn = faultKinds.filter((kind) => field.at(kind).value !== undefined);
  return Object.fromEntries(drawn.map((kind) => [kind, field.at(kind).whole(0, 10_000)]));
}

function readFaults(
  field: JsonField,
  { members, ticks }: { readonly members: readonly NodeId[]; readonly ticks: number },
): readonly ScheduledFault[] {
  const faults = field.list().map((item): ScheduledFault => {
    item.only(['id', 'turn', 'fault']);
    const id = item.at('id').whole(0, Number.MAX_SAFE_INTEGER);
    const turn = item.at('turn').whole(0, turnsMax);
    item.at('fault').at('at').whole(0, ticks);
    try {
      return { id, turn, fault: readFault(item.at('fault').value, { members }) };
    } catch (cause) {
      if (cause instanceof MalformedFault) return item.at('fault').fail(cause.message);
      throw cause;
    }
  });
  if (new Set(faults.map(({ id }) => id)).size < faults.length) field.refuse('every id once');
  return faults.map(({ id, turn, fault }) => ({
    id,
    turn,
    fault: { ...fault, at: tick(fault.at) },
  }));
}

// Reads the operations of a plan from a file. The class of a key (generate-operations.ts) determines
// which operations it may have, because the checks rely on that.

interface OperationContext {
  readonly members: readonly NodeId[];
  /** Operations start within this time. */
  readonly ticks: number;
}

const clientsMax = 1000;
const timeoutTicksMax = 100_000;
const charsMax = 1000;
/** The most padding that a value may have, such as the 4,000 dots of `v12~4000` (generate-operations.ts). */
const paddingMax = 1_000_000;

const operationFields: readonly (keyof PlannedOperation)[] = [
  'id',
  'at',
  'client',
  'via',
  'kind',
  'key',
  'value',
  'consistency',
  'timeoutTicks',
];

function readOperations(field: JsonField, context: OperationContext): readonly PlannedOperation[] {
  const operations = field.list().map((item) => readOperation(item, context));
  const ids = new Set(operations.map(({ id }) => id));
  if (ids.size < operations.length) field.refuse('every id once');
  return operations;
}

function readOperation(field: JsonField, { members, ticks }: OperationContext): PlannedOperation {
  field.only(operationFields);
  const kind = readWord(field.at('kind'), operationKinds);
  return {
    id: field.at('id').whole(1, Number.MAX_SAFE_INTEGER),
    at: tick(field.at('at').whole(0, ticks)),
    client: field.at('client').whole(1, clientsMax),
    via: readWord(field.at('via'), ['leader', ...members]),
    kind,
    key: readKey(field.at('key'), kind),
    value: readValue(field.at('value'), kind),
    consistency: readWord(field.at('consistency'), consistencies),
    timeoutTicks: field.at('timeoutTicks').whole(1, timeoutTicksMax),
  };
}

function readWord<Word extends string>(field: JsonField, words: readonly Word[]): Word {
  return field.text(words.join(', '), (text) => words.includes(text as Word)) as Word;
}

function readKey(field: JsonField, kind: OperationKind): string {
  const key = field.text(
    `text of at most ${charsMax} characters`,
    (text) => text.length <= charsMax,
  );
  if (kind === 'delete-range' && !allowsRangeDelete(key)) return field.refuse('the prefix r or m');
  if (hasPrefix({ kind })) return key;
  if (key === '') return field.refuse('a key');
  return kind in kindsOf[classOf(key)] ? key : field.refuse(`a key that allows ${kind}`);
}

function readValue(field: JsonField, kind: OperationKind): string | null {
  switch (kind) {
    case 'write':
    case 'cas':
    case 'append':
      return field.text('printable ASCII, with at most 1,000,000 after a ~', isValue);
    case 'increment':
      return field.text('a whole number as text', (text) => /^-?\d{1,15}$/.test(text));
    case 'transaction':
      return field.text('one of the letters r, w, a, t for each key', (text) =>
        /^[rwat]+$/.test(text),
      );
    default:
      return field.value === null ? null : field.refuse(`null, because ${kind} has no value`);
  }
}

function isValue(text: string): boolean {
  if (text.length === 0 || text.length > charsMax || !/^[\x20-\x7e]+$/.test(text)) return false;
  const mark = text.lastIndexOf('~');
  return mark < 0 || Number(text.slice(mark + 1)) <= paddingMax;
}
