// Writes what happened to a live cluster as a scenario: its faults, and the calls of some keys, one after
// the other in the order in which they ended. Events that have no equivalent step become comments.

import type { ClusterEvent } from '../../cluster/events.ts';
import type { ConsensusName } from '../../core/model/configuration.ts';
import type { KeyAccess, RecordedCall } from '../../database/client/recording-client.ts';
import { describeEffect } from '../../foundation/faults/description.ts';
import { isStreamEffect } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import type { RecordingStart } from '../runs/stored/recording.ts';

export interface RecordedTest {
  readonly nodes: readonly string[];
  readonly consensus: ConsensusName;
  readonly start: RecordingStart;
  readonly events: readonly ClusterEvent[];
  readonly calls: readonly RecordedCall[];
}

type YamlStep = Readonly<Record<string, unknown>>;

const callsMax = 200;
const waitMsMin = 20;
const waitMsMax = 5000;
const actions = ['kill', 'stop', 'start', 'restart', 'pause', 'resume'];
const check = { check: 'linearizable', expect: ['ok', 'unknown'] };
const anyOutcome = ['ok', 'unknown', 'unavailable', 'failed'];

export function scenarioOf({ nodes, consensus, start, events, calls }: RecordedTest): string {
  const atOf = (micros: number): number => start.at + (micros - start.micros) / 1000;
  const faults = events.flatMap((event) => {
    // Use the time at which the command began, because a resumed node can respond before the command is
    // done.
    const at = Number(event.detail.since ?? Date.parse(event.at));
    const step = stepOfEvent(event, nodes);
    return step === null ? [] : [{ began: at, ended: at, step }];
  });
  const asked = calls
    .flatMap((call) =>
      call.accesses
        .flatMap((access) => stepsOf(call, access))
        .map((step) => ({
          began: atOf(call.call),
          ended: atOf(call.return ?? call.call),
          step,
        })),
    )
    .sort((a, b) => a.ended - b.ended)
    .slice(-callsMax);
  const endMs = Math.max(...asked.map(({ ended }) => ended));
  const timed = [...faults, ...asked]
    .filter(({ ended }) => ended <= endMs)
    .sort((a, b) => a.ended - b.ended);
  const steps = timed.flatMap(({ began, step }, at) => {
    const waitMs = Math.round(Math.min(waitMsMax, began - (timed[at - 1]?.ended ?? began)));
    return waitMs < waitMsMin ? [step] : [{ wait: `${waitMs}ms` }, step];
  });
  const beforeFaults = events.filter(({ at }) => Date.parse(at) <= (faults[0]?.began ?? endMs));
  const leader = beforeFaults.findLast(({ kind }) => kind === 'leader-elected')?.node ?? nodes[0];
  const bindings = nodes.map((node) => ({
    choose: node === leader ? 'leader' : 'follower',
    as: nameOf(node),
  }));
  const heading = [
    'name: a failed test',
    `nodes: ${nodes.length}`,
    `consensus: ${consensus}`,
    'steps:',
  ];
  return [...heading, ...[...bindings, ...steps, check].map(lineOf), ''].join('\n');
}

/**
 * Returns the name that the scenario uses for a node, such as `was-node1`. The scenario binds these names by
 * role, because a different node may be the leader when it is replayed.
 */
function nameOf(node: string): string {
  return `was-${node}`;
}

/** Formats a step as JSON, which is valid YAML and preserves user text exactly. */
function lineOf(step: YamlStep): string {
  const fields = Object.entries(step).filter(([, value]) => value !== undefined);
  return `  - { ${fields.map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(', ')} }`;
}

/** Converts one key access to steps. Conditions, TTLs and the atomicity of transactions are left out. */
function stepsOf(
  { outcome, via, consistency }: RecordedCall,
  access: KeyAccess,
): readonly YamlStep[] {
  const { key, write, delta } = access;
  const how = { consistency, via: via && nameOf(via) };
  if (outcome !== 'ok' && outcome !== 'unknown') return [];
  if (delta !== undefined) return [{ incr: key, value: delta, ...how, expect: anyOutcome }];
  if (write === undefined) return [{ get: key, ...how }];
  const result = outcome === 'ok' ? { within: '10s' } : { expect: anyOutcome };
  return [{ ...(write === null ? { del: key } : { put: key, value: write }), ...how, ...result }];
}

function stepOfEvent(
  { kind, node, detail }: ClusterEvent,
  nodes: readonly string[],
): YamlStep | null {
  if (kind === 'heal') return { heal: 'all' };
  if (kind === 'fault') return stepOfFault(detail as LiveEffect, nodes);
  if (node === null || !nodes.includes(node) || !actions.includes(kind)) return null;
  return { [detail.losesUnsynced ? 'power-cut' : kind]: nameOf(node) };
}

function stepOfFault(effect: LiveEffect, nodes: readonly string[]): YamlStep {
  const remark = { say: `left out: ${describeEffect(effect)}` };
  if (isStreamEffect(effect) || ('node' in effect && !nodes.includes(effect.node))) return remark;
  switch (effect.kind) {
    case 'partition':
      return { split: effect.groups[0]?.map(nameOf), oneWay: effect.oneWay || undefined };
    case 'slow':
      return { slow: effect.from.map(nameOf), by: `${Math.max(1, effect.delayMs)}ms` };
    case 'flaky':
      return { flaky: effect.from.map(nameOf), share: effect.share };
    case 'isolate':
      return { isolate: nameOf(effect.node) };
    case 'corrupt':
      return { corrupt: nameOf(effect.node), how: effect.how };
    case 'disk-slow':
      return { 'disk-slow': nameOf(effect.node), by: `${Math.max(1, effect.delayMs)}ms` };
    default:
      return remark;
  }
}
