// Tests the recovery of writes at `one` that exist only on the disk of a lost node. Every command
// that gives up the disk merges them first. If that fails, a command with other work continues.

import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, assert, beforeEach, expect, it } from 'vitest';
import { readCluster } from '../../src/cluster/cluster.ts';
import { withConnection } from '../../src/cluster/connection.ts';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { nodeId, storageId } from '../../src/core/model/ids.ts';
import { limits } from '../../src/core/model/limits.ts';
import { newKeyPair } from '../../src/database/client/platform/real-platform.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeEach(async () => {
  lab = await Lab.open();
  const up = await lab.up('--name', 'lab', '--nodes', '4', '--partitions', '4');
  expect(up.code).toBe(0);
});
afterEach(() => lab.close());

async function setDeadNodeTimeout(time: string): Promise<void> {
  await lab.succeed(['configure', '--dead-node-timeout', time]);
}

/**
 * Loses node4 (`kill` or `pause`) with a write that no other node has. Returns the key when node4
 * has been removed. The timeout is short only until then, because it also removes a node that starts slowly.
 */
async function loseNode4(how: 'kill' | 'pause'): Promise<string> {
  expect((await lab.run(['kill', 'node1,node2,node3'])).code).toBe(0);
  const key = await writeAtNode4();
  expect((await lab.run([how, 'node4'])).code).toBe(0);
  expect((await lab.run(['start', 'node1,node2,node3'])).code).toBe(0);
  await setDeadNodeTimeout('1s');
  const removed = await waitUntil({
    everyMs: 50,
    timeoutMs: 200_000,
    ask: async () => {
      const { json } = await lab.json(['status']);
      return (json.at('membership', 'removed') as string[]).includes('node4') || null;
    },
  });
  expect(removed).toBe(true);
  await setDeadNodeTimeout('10m');
  return key;
}

async function writeAtNode4(): Promise<string> {
  for (let i = 0; i < 50; i++) {
    const put = ['put', `alone${i}`, 'acknowledged', '--consistency', 'one', '--via', 'node4'];
    if ((await lab.run(put)).code === 0) return `alone${i}`;
  }
  throw new Error('none of fifty keys belongs to node4');
}

it('replace recovers writes from the old disk', async () => {
  const key = await loseNode4('kill');
  await lab.succeed(['replace', 'node4']);
  expect((await lab.run(['get', key])).stdout).toBe('acknowledged');
});

it('replace reports that the new node was removed before it had joined, and can be repeated', async () => {
  const key = await loseNode4('kill');
  // Without a duration, the fault would make the command refuse at once.
  await lab.succeed(['isolate', 'node4', '--duration', '10m']);
  await setDeadNodeTimeout('1s');
  const { json } = await lab.json(['replace', 'node4']);
  expect(json.at('error', 'code')).toBe('member-removed');
  expect(json.at('error', 'hint')).toContain('--dead-node-timeout');
  await setDeadNodeTimeout('10m');
  await lab.succeed(['kill', 'node4']);
  await lab.succeed(['heal']);
  await lab.succeed(['replace', 'node4']);
  expect((await lab.run(['get', key])).stdout).toBe('acknowledged');
});

it('replace continues if the old disk cannot be read, reports that, and keeps the disk', async () => {
  await loseNode4('kill');
  writeFileSync(join(lab.home, 'lab', 'node4', 'state', 'CURRENT'), 'damaged');
  const replaced = await lab.run(['replace', 'node4']);
  expect(replaced).toMatchObject({ code: 0, stdout: expect.stringContaining('was moved to ') });
  expect(replaced.stderr).toContain('could not be recovered: cannot read the disk of node4');
});

it('leave recovers writes from the disk of the removed node', async () => {
  const key = await loseNode4('kill');
  expect((await lab.run(['leave', 'node4'])).code).toBe(0);
  expect((await lab.run(['get', key])).stdout).toBe('acknowledged');
});

const cluster = () => readCluster(clusterPaths('lab', lab.home));

/** Adds and removes members that have no process, on the ports of the lost node4. */
function addRemovals(count: number): Promise<void> {
  const lost = cluster().file.members.find(({ node }) => node === 'node4');
  assert(lost);
  const limit = { timeoutMs: 200_000 };
  return withConnection(cluster(), async (db) => {
    for (let i = 0; i < count; i++) {
      const node = nodeId(`spare${i}`);
      const { publicKey } = await newKeyPair();
      await db.join({ ...lost, node, publicKey, storageId: storageId(randomUUID()) }, limit);
      await db.leave(node, { how: 'leaving', force: true, ...limit });
      const ask = async () => (await db.control(limit)).row.removed.at(-1)?.node === node || null;
      await waitUntil({ ...limit, everyMs: 50, ask });
    }
  });
}

it.each(['join', 'leave node3 --force', 'replace node3'])(
  '%s drops an old removal from cluster.json',
  async (line) => {
    const key = await loseNode4('kill');
    await addRemovals(limits.removedMembersMax / 2);
    if (line === 'replace node3') await lab.succeed(['kill', 'node3']);
    const changed = await lab.run(line.split(' '));
    expect(changed).toMatchObject({ code: 0, stderr: expect.stringContaining('node4.left-') });
    expect(cluster().nodes).not.toContain('node4');
    expect((await lab.run(['get', key])).stdout).toBe('acknowledged');
  },
);

it('start continues while the removed node is still running, and recovers its writes when it has exited', async () => {
  const key = await loseNode4('pause');
  expect((await lab.run(['stop', 'node3'])).code).toBe(0);
  const early = await lab.run(['start', 'all']);
  expect(early).toMatchObject({ code: 0, stdout: expect.stringContaining('started node3') });
  expect(early.stderr).toContain('node4 is still running');
  const itself = await lab.json(['start', 'node4']);
  expect(itself.json.at('error', 'code')).toBe('member-removed');
  expect(itself.json.at('error', 'message')).toContain('node4 is still running');
  expect((await lab.run(['kill', 'node4'])).code).toBe(0);
  const late = await lab.run(['start', 'node4']);
  expect(late.stderr).toContain('one write that only it had was recovered');
  expect((await lab.run(['get', key])).stdout).toBe('acknowledged');
});

/**
 * Runs a command and checks repeatedly whether two programs use the disk of node4 at the same time.
 */
async function watchDisk(args: readonly string[]): Promise<{ code: number; isShared: boolean }> {
  let code: number | null = null;
  let isShared = false;
  const command = lab.start(args).then(({ exitCode }) => {
    code = exitCode ?? -1;
  });
  const ask = (): true | null => {
    const users = lab.commands().filter((line) => line.includes('--node node4'));
    isShared ||= users.length > 1;
    return code === null ? null : true;
  };
  await waitUntil({ ask, everyMs: 3, timeoutMs: 200_000 });
  await command;
  return { code: code ?? -1, isShared };
}

it('up and start read the disk of a removed node only after its process has exited', async () => {
  await loseNode4('kill');
  for (const args of [['start', 'all'], ['up'], ['start', 'all'], ['up']]) {
    expect((await lab.run(['down'])).code).toBe(0);
    expect(await watchDisk(args)).toEqual({ code: 0, isShared: false });
  }
});
