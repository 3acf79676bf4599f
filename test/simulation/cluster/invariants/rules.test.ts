// Rules whose violation causes harm only rarely and much later, so the simulator checks the rules
// themselves.

import { describe, expect, test } from 'vitest';
import { emptyVector, withDot } from '../../../../src/core/clocks/vector.ts';
import type { Input, Ready } from '../../../../src/core/contract.ts';
import type {
  ConflictRow,
  ItemRow,
  RemovedRow,
  StateRow,
} from '../../../../src/core/model/applied-state.ts';
import type { Command } from '../../../../src/core/model/command.ts';
import type { Configuration, Entry } from '../../../../src/core/model/configuration.ts';
import {
  type GroupId,
  incarnation,
  logIndex,
  type NodeId,
  term,
} from '../../../../src/core/model/ids.ts';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Node } from '../../../../src/core/node.ts';
import type { RaftMessage } from '../../../../src/core/raft/contract.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import { ConfigurationRules } from '../../../../src/simulation/cluster/invariants/configurations.ts';
import {
  CheckQuorum,
  UndisruptedLeader,
} from '../../../../src/simulation/cluster/invariants/elections.ts';
import {
  TombstonePurges,
  Watermarks,
} from '../../../../src/simulation/cluster/invariants/equal-states.ts';
import { CommitsInOwnTerm } from '../../../../src/simulation/cluster/invariants/log-rules.ts';
import { checkMerges } from '../../../../src/simulation/cluster/invariants/merge-rules.ts';
import { storageOf } from '../../../../src/simulation/cluster/machines/initial-cluster.ts';
import {
  entry,
  group,
  heartbeat,
  item,
  machine,
  node1,
  node2,
  node3,
  ready,
  recovered,
  reference,
  replica,
  tentative,
  view,
  vote,
} from './planted.ts';

describe('a leader commits by counting only entries of its own term (§5.4.2)', () => {
  const led = (commit: number) => view({ role: 'leader', term: 3, last: 3, commit });
  const log = replica([1, 2, 3]);

  test('a commit index at an entry of an older term is a violation', () => {
    const change = { before: led(1), now: led(2) };
    expect(() => new CommitsInOwnTerm().onView(machine(node1), log, change)).toThrow(
      'leader of term 3, committed up to index 2, which is of term 2',
    );
  });

  test('older entries before one of its own term are allowed; so are the commits of a follower', () => {
    const invariant = new CommitsInOwnTerm();
    invariant.onView(machine(node1), log, { before: led(1), now: led(3) });
    const follower = { before: view({ term: 3, commit: 1 }), now: view({ term: 3, commit: 2 }) };
    invariant.onView(machine(node1), log, follower);
  });
});

describe('a leader without responses of a majority steps down (thesis, §6.2)', () => {
  const raft = { isLeader: true, isQuiet: false };
  const node = { replica: () => ({ raft }) } as unknown as Node;
  const leader = machine(node1, { node });
  const tick = { kind: 'tick', ticks: 1, wallMs: 0 } as const;
  const answer = (from: NodeId) =>
    ({
      kind: 'message',
      from,
      message: { kind: 'group', group, message: heartbeat(3) },
    }) as const;

  function lead(answers: (tick: number) => NodeId | null): CheckQuorum {
    const invariant = new CheckQuorum();
    const now = view({ role: 'leader', term: 3 });
    invariant.onView(leader, replica([]), { before: null, now });
    for (let at = 0; at <= 3 * limits.electionTicksMax; at++) {
      const from = answers(at);
      if (from !== null) invariant.onInput(leader, answer(from));
      invariant.onInput(leader, tick);
    }
    return invariant;
  }

  test('a leader that continues without responses is a violation', () => {
    expect(() => lead((at) => (at < 10 ? node2 : null))).toThrow(
      'node1 still leads term 3, although only node1 of node1, node2, node3 sent anything',
    );
  });

  test('a leader that one of two others answers is allowed', () => {
    lead((at) => (at % 40 === 0 ? node3 : null));
  });

  test('a new configuration restarts the timeout', () => {
    const invariant = lead((at) => (at % 40 === 0 ? node3 : null));
    const configuration = { voters: [node1, node2], votersOutgoing: [node1, node2, node3] };
    const now = view({ role: 'leader', term: 3, configuration });
    const before = view({ role: 'leader', term: 3 });
    const pass = (ticks: number): void => {
      for (let at = 0; at < ticks; at++) {
        if (at % 40 === 0) invariant.onInput(leader, answer(node3));
        invariant.onInput(leader, tick);
        invariant.onView(leader, replica([]), { before, now });
      }
    };
    invariant.onView(leader, replica([]), { before, now });
    pass(2 * limits.electionTicksMax - 1);
    expect(() => pass(1)).toThrow('only node1 of node1, node2 sent');
  });

  test('a leader of an idle group is allowed', () => {
    raft.isQuiet = true;
    lead(() => null);
    raft.isQuiet = false;
  });
});

describe('a live leader is not disrupted (thesis, §4.2.3)', () => {
  const raft: { leader: NodeId | null; term: number } = { leader: node2, term: 3 };
  const node = { replica: () => ({ raft }) } as unknown as Node;
  const voter = machine(node1, { node });
  const from = (peer: NodeId, message: RaftMessage): Input => {
    return { kind: 'message', from: peer, message: { kind: 'group', group, message } };
  };
  const poll: RaftMessage = {
    kind: 'request-vote',
    term: term(4),
    lastIndex: logIndex(0),
    lastTerm: term(0),
    pre: true,
    transfer: false,
  };

  /** node1 hears its leader, then something happens, then node3 polls it and gets its vote. */
  function grants(...between: readonly Input[]): void {
    const invariant = new UndisruptedLeader();
    invariant.onStart(voter);
    for (const input of [from(node2, heartbeat(3)), ...between, from(node3, poll)]) {
      invariant.onInput(voter, input);
    }
    invariant.onReady(voter, ready({ sent: [[node3, vote({ term: 4, pre: true })]] }));
  }

  test('a pre-vote right after a message of the leader is a violation', () => {
    const short = { kind: 'tick', ticks: limits.electionTicksMin - 1, wallMs: 0 } as const;
    expect(() => grants(short)).toThrow('node1 would vote for node3 in term 4');
  });

  test('a pre-vote after the minimum election timeout is allowed; so is one after the connection broke', () => {
    grants({ kind: 'tick', ticks: limits.electionTicksMin, wallMs: 0 });
    grants({ kind: 'peer-down', peer: node2 });
    // A message that was on its way when the leader died.
    grants({ kind: 'peer-down', peer: node2 }, from(node2, heartbeat(3)));
    expect(() => grants({ kind: 'peer-down', peer: node3 })).toThrow('node1 would vote');
  });

  test('only a message of the current term shows that the leader is alive', () => {
    const timeout = { kind: 'tick', ticks: limits.electionTicksMin, wallMs: 0 } as const;
    grants(timeout, from(node2, heartbeat(2)));
    expect(() => grants(timeout, from(node2, heartbeat(3)))).toThrow('node1 would vote');
  });

  test('the response to a request that came before there was a leader is allowed', () => {
    const invariant = new UndisruptedLeader();
    invariant.onStart(voter);
    raft.leader = null;
    invariant.onInput(voter, from(node3, poll));
    raft.leader = node1;
    invariant.onInput(voter, from(node3, poll));
    invariant.onReady(voter, ready({ sent: [[node3, vote({ term: 4, pre: true })]] }));
    raft.leader = node2;
  });
});

describe('the conflict log has every conflict', () => {
  const write = tentative(1, 'new');
  const loser: ConflictRow = {
    kind: 'conflict',
    number: 1,
    key: 'k',
    index: logIndex(2),
    loser: { dot: write.dot, hlc: write.hlc, value: write.value },
    winner: { dot: write.dot, hlc: write.hlc, isDelete: false },
  };

  /** The value of index 1 is there; then the merge of index 2 is applied. */
  function merges(met: ItemRow, conflicts: ConflictRow[]): void {
    const references = reference();
    checkMerges(references, { isFirst: () => true });
    const merge = entry({ index: 2, command: { kind: 'merge', write } });
    references.apply(merge, [item('k', 2)], { before: met, conflicts });
  }

  test('a missing conflict is a violation', () => {
    expect(() => merges(item('k', 1), [])).toThrow('the losing value is not in the conflict log');
    merges(item('k', 1), [loser]);
  });

  test('writes without a conflict are not recorded', () => {
    const met = item('k', 1);
    const vector = withDot(emptyVector, write.dot);
    merges({ ...met, version: { ...met.version, vector } }, []);
    merges({ ...met, value: write.value }, []);
  });
});

describe('a watermark remains valid after a crash', () => {
  function told(drops: readonly { group: GroupId }[] = []): Watermarks {
    const invariant = new Watermarks();
    const message = {
      kind: 'propose-watermark',
      group,
      incarnation: incarnation(1),
      index: logIndex(7),
    } as const;
    const messages = [{ to: node2, lane: 'raft', message }] as const;
    const { persist } = ready({ records: [] });
    invariant.onReady(machine(node1), {
      ...ready({}),
      persist: persist && ({ ...persist, drops } as Ready['persist']),
      messages,
    });
    return invariant;
  }

  test('a start with an older state is a violation; so is a write that is accepted on one', () => {
    expect(() => told().onStart(machine(node1), { groups: [recovered({ point: 6 })] })).toThrow(
      'node1 announced the watermark 7, and starts with a state of index 6',
    );
    const record = { kind: 'tentative', group, write: tentative(1) } as const;
    expect(() => told().onReady(machine(node1), ready({ records: [record] }))).toThrow(
      'accepts a write of k at `one` on a state of index 0',
    );
  });

  test('what is announced while the replica is dropped does not bind the next one', () => {
    told([{ group }]).onStart(machine(node1), { groups: [recovered({ point: 0 })] });
  });

  test('a start with that state is allowed; other disks have no watermark', () => {
    told().onStart(machine(node1), { groups: [recovered({ point: 7 })] });
    const other = machine(node1, { storageId: storageOf(node1, 2) });
    told().onStart(other, { groups: [recovered({ point: 0 })] });
  });
});

describe('no write at `one` is lost silently', () => {
  function merged(stays: ItemRow): void {
    const references = reference();
    checkMerges(references, { isFirst: () => true });
    const command = { kind: 'merge', write: tentative(1) } as const;
    references.apply(entry({ index: 2, command }), [stays]);
  }

  test('an older value that has not seen the merged write is a violation', () => {
    expect(() => merged(item('k', 1))).toThrow(
      'node1#1:1 of k was merged at index 2, but the older value of index 1 remains',
    );
  });

  test('the new value, a newer one, and one that has seen the write are allowed', () => {
    const older = item('k', 1);
    const newer = item('k', 1);
    merged(item('k', 2));
    merged({ ...newer, version: { ...newer.version, hlc: { wallMs: 8, logical: 0 } } });
    merged({
      ...older,
      version: { ...older.version, vector: withDot(emptyVector, tentative(1).dot) },
    });
  });
});

describe('a tombstone is kept until every replica has passed it', () => {
  const watermark = (node: NodeId): Command => ({
    kind: 'watermark',
    node,
    incarnation: incarnation(1),
    index: logIndex(7),
  });
  const members = (voters: readonly NodeId[]): Configuration => ({
    voters,
    votersOutgoing: [],
    learners: [],
  });

  /** The tombstone stands at 7, what follows from 8 on; then it is gone. */
  function purged(log: readonly (Command | Configuration)[]): void {
    const entries = log.map((each, at): Entry => {
      if ('kind' in each) return entry({ index: 8 + at, command: each });
      const payload = { kind: 'configuration', configuration: each } as const;
      return { ...entry({ index: 8 + at }), payload };
    });
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    const invariant = new TombstonePurges(commits, configurations);
    const now = view({ commit: 7 + log.length });
    for (const each of [configurations, commits]) {
      each.onView(machine(node1), replica([]), { before: null, now: view({}) });
      each.onView(machine(node1), replica(entries), { before: view({}), now });
    }
    invariant.onReady(machine(node1), saved(7, { rows: [{ ...item('k', 7), value: null }] }));
    const removed = [{ kind: 'item', key: 'k' }] as const;
    invariant.onReady(machine(node1), saved(7 + log.length, { removed }));
  }

  test('a purge before one replica has passed the tombstone is a violation', () => {
    expect(() => purged([watermark(node1), watermark(node2)])).toThrow(
      'node1 purged the tombstone of k at index 7, although node3 had not passed it',
    );
  });

  test('a purge after all have passed it is allowed, even if a node joins again before it is saved', () => {
    const all = [node1, node2, node3];
    purged(all.map(watermark));
    purged([...all.map(watermark), members([node1, node2]), members(all)]);
  });

  test('former replicas count until they are released; a node that joins again has no watermark', () => {
    const left = [watermark(node1), watermark(node2), members([node1, node2])];
    expect(() => purged(left)).toThrow('although node3 had not passed it');
    purged([...left, { kind: 'owner-released', node: node3 }]);
    const back = members([node1, node2, node3]);
    expect(() =>
      purged([watermark(node1), watermark(node3), members([node1, node2]), back, watermark(node2)]),
    ).toThrow('although node3 had not passed it');
  });
});

function saved(
  index: number,
  change: { rows?: readonly StateRow[]; removed?: readonly RemovedRow[] },
): Ready {
  const { rows = [], removed = [] } = change;
  const { configuration } = view({});
  const point = { index: logIndex(index), term: view({}).term, configuration };
  const changes = [{ group, point, clear: false, rows, removed }];
  return { ...ready({}), state: { number: 1, sync: false, changes } };
}
