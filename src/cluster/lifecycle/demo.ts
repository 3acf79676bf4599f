// `dsys demo` creates a temporary cluster, writes three users through different nodes, reads them
// back, kills the leader, reads them again, and removes the cluster.

import type { Db } from '../../database/client/api.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { Cluster } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { killNode } from '../processes/node-process.ts';
import { surveyCluster } from '../status/probe.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../wait-until.ts';
import { stopNodes } from './down.ts';
import { withTemporaryCluster } from './temporary-cluster.ts';

export interface DemoStep {
  readonly step: 'up' | 'put' | 'get' | 'role' | 'kill' | 'elected' | 'down';
  readonly text: string;
  readonly facts: Readonly<Record<string, unknown>>;
}

interface DemoOptions {
  readonly report: (step: DemoStep) => void;
  readonly limit: WaitLimit;
}

const users = [
  { key: 'user:1001', value: '{"name":"Alice"}', writer: 'node1', reader: 'node2' },
  { key: 'user:1002', value: '{"name":"Bob"}', writer: 'node2', reader: 'node3' },
  { key: 'user:1003', value: '{"name":"Charlie"}', writer: 'node3', reader: 'node1' },
] as const;

const electionLimitMs = 10_000;
const stopLimitMs = 10_000;
/** Long enough to outlast an election. */
const patience = { timeoutMs: 5000 };

/** Runs the demo; removes the cluster and its processes even if a step fails. */
export function runDemo({ report, limit }: DemoOptions): Promise<void> {
  const step = (kind: DemoStep['step'], text: string, facts: DemoStep['facts']): void => {
    assertNotInterrupted(limit);
    report({ step: kind, text, facts });
  };
  return withTemporaryCluster('demo', { nodes: 3 }, { limit }, async (cluster, startedMs) => {
    const { name } = cluster.paths;
    const text = `three nodes are ready after ${formatDuration(startedMs)}`;
    step('up', text, { cluster: name, nodes: cluster.nodes });
    await withConnection(cluster, async (db) => {
      await writeAndRead(db, step);
      await killLeader(cluster, db, step);
    });
    await stopNodes(cluster, [], stopLimitMs);
    step('down', 'stopped the other nodes', { cluster: name });
  });
}

type Report = (kind: DemoStep['step'], text: string, facts: DemoStep['facts']) => void;

async function writeAndRead(db: Db, step: Report): Promise<void> {
  for (const { key, value, writer: via } of users) {
    const { version, acks } = await db.put(key, value, { via, ...patience });
    const text = `wrote ${key} = ${value} through ${via}: acks ${acks.length}/3 (${acks.join(',')})`;
    step('put', text, { key, value, via, acks, version: version.index });
  }
  for (const { key, value, reader: via } of users) {
    const { text } = await db.get(key, { via, ...patience });
    assertSame(key, value, text);
    step('get', `read  ${key} = ${text} through ${via}`, { key, value, via });
  }
}

async function killLeader(cluster: Cluster, db: Db, step: Report): Promise<void> {
  const { control } = (await surveyCluster(cluster, db)).consensus;
  for (const { name: node, role, term } of control.nodes)
    step('role', `${node} is ${role} in term ${term}`, { node, role, term });
  const { node } = await waitForLeader(cluster, db, null);
  const pid = await killNode(cluster, node, 'SIGKILL');
  const killedAt = monotonicMs();
  step('kill', `killed the leader ${node} (kill -9)`, { node, pid });
  for (const { key, value } of users) {
    const { text, via } = await db.get(key, patience);
    assertSame(key, value, text);
    const afterMs = Math.round(monotonicMs() - killedAt);
    const line = `read  ${key} = ${text} through ${via}, ${afterMs} ms after the kill`;
    step('get', line, { key, value, via, afterMs });
  }
  const successor = await waitForLeader(cluster, db, node);
  step('elected', `${successor.node} is the new leader (term ${successor.term})`, successor);
}

async function waitForLeader(
  cluster: Cluster,
  db: Db,
  dead: string | null,
): Promise<{ readonly node: string; readonly term: number }> {
  const ask = async (): Promise<{ node: string; term: number } | null> => {
    const { leader, term } = (await surveyCluster(cluster, db)).consensus.control;
    return leader === null || leader === dead ? null : { node: leader, term };
  };
  const found = await waitUntil({ ask, everyMs: 10, timeoutMs: electionLimitMs });
  if (found !== null) return found;
  throw new DsysError({
    code: 'not-ready',
    message: `no leader was elected within ${formatDuration(electionLimitMs)}`,
    hint: advice`${dsys`doctor`} checks this machine`,
  });
}

function assertSame(key: string, expected: string, found: string | null): void {
  if (found === expected) return;
  throw new DsysError({
    code: 'internal',
    message: `read ${found ?? 'nothing'} for ${key} instead of ${expected}`,
    hint: 'this is a bug in dsys: please report it',
  });
}
