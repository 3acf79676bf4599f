// Tests which peers a node considers reachable, based on connections and silence.

import { describe, expect, it } from 'vitest';
import { incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Liveness } from '../../../src/core/replicas/liveness.ts';

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const timeout = limits.silenceTicks;

function pair(): Liveness {
  const liveness = new Liveness(node1, [node1, node2]);
  liveness.up(node2, processOf(1));
  return liveness;
}

describe('liveness', () => {
  it('treats the node itself as reachable, and others only after they have connected', () => {
    const liveness = new Liveness(node1, [node1, node2]);
    expect(liveness.reachable(node1)).toBe(true);
    expect(liveness.reachable(node2)).toBe(false);
  });

  it('reports a connected peer as silent once, after an election timeout', () => {
    const liveness = pair();
    expect(liveness.tick(timeout - 1)).toEqual([]);
    expect(liveness.tick(1)).toEqual([node2]);
    expect(liveness.tick(timeout)).toEqual([]);
    expect(liveness.reachable(node2)).toBe(false);
  });

  it('uses half the rate of pings and a longer timeout with many nodes', () => {
    const many = Array.from({ length: 6 }, (_, n) => nodeId(`node${n + 1}`));
    const liveness = new Liveness(node1, many);
    for (const peer of liveness.peers) liveness.up(peer, processOf(1));
    expect(liveness.heartbeats).toEqual({ aliveTicks: 30, silenceTicks: 90 });
    expect(liveness.tick(89)).toEqual([]);
    expect(liveness.tick(1)).toEqual(many.slice(1));
    expect(pair().heartbeats).toEqual({ aliveTicks: 20, silenceTicks: 60 });
  });

  it('uses the timeout for the current number of members, and reports a silent peer once', () => {
    const some = Array.from({ length: 5 }, (_, n) => nodeId(`node${n + 1}`));
    const many = [...some, nodeId('node6')];
    const liveness = new Liveness(node1, many);
    for (const peer of liveness.peers) liveness.up(peer, processOf(1));
    expect(liveness.tick(70)).toEqual([]);
    liveness.setNodes(some);
    expect(liveness.tick(1)).toEqual(some.slice(1));
    liveness.setNodes(many);
    expect(liveness.reachable(node2)).toBe(false);
    expect(liveness.tick(70)).toEqual([]);
    expect(liveness.heard(node2)).toBe(true);
  });

  it('reports a silent peer as returned when it responds, and only then', () => {
    const liveness = pair();
    expect(liveness.heard(node2)).toBe(false);
    liveness.tick(timeout);
    expect(liveness.heard(node2)).toBe(true);
    expect(liveness.reachable(node2)).toBe(true);
  });

  it('treats a peer as unreachable immediately after a lost connection, and does not report it again', () => {
    const liveness = pair();
    liveness.down(node2);
    expect(liveness.reachable(node2)).toBe(false);
    expect(liveness.tick(timeout)).toEqual([]);
  });

  it('measures how long a peer has been reachable without interruption', () => {
    const broken: readonly [string, (liveness: Liveness) => void][] = [
      ['a lost connection', (liveness) => liveness.down(node2)],
      ['a restart', (liveness) => liveness.up(node2, processOf(2))],
      ['silence', (liveness) => liveness.tick(timeout)],
    ];
    for (const [what, happens] of broken) {
      const liveness = pair();
      for (let i = 0; i < 10; i++) {
        liveness.tick(10);
        liveness.heard(node2);
      }
      expect(liveness.wellTicks(node2), what).toBe(100);
      happens(liveness);
      expect(liveness.wellTicks(node2), what).toBe(0);
    }
  });

  it('does not increase that time while the peer is unreachable', () => {
    const liveness = pair();
    liveness.tick(timeout);
    liveness.tick(1);
    expect(liveness.wellTicks(node2)).toBe(0);
    liveness.down(node2);
    liveness.heard(node2);
    liveness.tick(1);
    expect(liveness.wellTicks(node2)).toBe(0);
    liveness.up(node2, processOf(1));
    liveness.tick(1);
    expect(liveness.wellTicks(node2)).toBe(1);
  });

  it('reports a peer with a new incarnation as restarted', () => {
    const liveness = pair();
    expect(liveness.up(node2, processOf(1))).toBe(false);
    expect(liveness.up(node2, processOf(2))).toBe(true);
  });
});

function processOf(start: number) {
  return { storageId: storageId('disk'), incarnation: incarnation(start) };
}
