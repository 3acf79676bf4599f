// What events.jsonl says, in the words of timelines.

import { describe, expect, it } from 'vitest';
import { ClusterEvents } from '../../../src/cluster/status/cluster-events.ts';

const at = (ms: number): string => new Date(1_000_000 + ms).toISOString();
const nodes = ['node1', 'node2'];
const partition = { kind: 'partition', groups: [['node1']], oneWay: false, breaks: true };

function newEvents(): ClusterEvents {
  return new ClusterEvents({ epochMs: 1_000_000, nodes });
}

describe('events of a cluster in its timeline', () => {
  it('tell the command and the condition of the node', () => {
    const events = newEvents().translate({ at: at(5), kind: 'kill', node: 'node1', detail: {} });
    expect(events).toEqual([
      { t: 5, kind: 'note', node: null, text: 'dsys kill node1' },
      { t: 5, kind: 'condition', node: 'node1', condition: 'killed' },
    ]);
  });

  it('date a kill from the start of its command, before the election that it causes', () => {
    const kill = { at: at(15), kind: 'kill', node: 'node1', detail: { since: 1_000_010 } };
    expect(newEvents().translate(kill)).toMatchObject([{ t: 10 }, { t: 10, condition: 'killed' }]);
  });

  it('tell when servers are down, although they report nothing themselves', () => {
    const events = new ClusterEvents({ epochMs: 1_000_000, nodes, hasServers: true });
    const why = 'exit code 1: Error: boom';
    const all = [
      { at: at(1), kind: 'up', node: null, detail: {} },
      { at: at(15), kind: 'kill', node: 'node1', detail: { since: 1_000_010 } },
      { at: at(20), kind: 'crash', node: 'node2', detail: { why } },
      { at: at(35), kind: 'start', node: 'node1', detail: { since: 1_000_030 } },
      { at: at(45), kind: 'restart', node: 'node1', detail: { since: 1_000_040 } },
    ].flatMap((event) => events.translate(event));
    expect(all.filter((event) => event.kind === 'condition')).toMatchObject([
      { t: 1, node: 'node1', condition: 'up' },
      { t: 1, node: 'node2', condition: 'up' },
      { t: 10, node: 'node1', condition: 'killed' },
      { t: 20, node: 'node2', condition: 'crashed', why },
      { t: 35, node: 'node1', condition: 'up' },
      { t: 40, node: 'node1', condition: 'stopped' },
      { t: 45, node: 'node1', condition: 'up' },
    ]);
  });

  it('do not make a node of the Redis gateway', () => {
    const gateway = 'redis.gateway';
    const events = newEvents();
    const killed = events.translate({ at: at(5), kind: 'kill', node: gateway, detail: {} });
    const down = { at: at(6), kind: 'down', node: null, detail: { nodes: ['node1', gateway] } };
    expect([...killed, ...events.translate(down)]).toEqual([
      { t: 5, kind: 'note', node: null, text: 'dsys kill redis.gateway' },
      { t: 6, kind: 'note', node: null, text: 'dsys down' },
      { t: 6, kind: 'condition', node: 'node1', condition: 'stopped' },
    ]);
  });

  it('tell which links a fault cuts, until somebody ends it', () => {
    const events = newEvents();
    const detail = { id: 'f1', expires: null, ...partition };
    const [start] = events.translate({ at: at(1), kind: 'fault', node: null, detail });
    expect(start).toMatchObject({
      kind: 'fault',
      phase: 'start',
      id: 'f1',
      cuts: [
        ['node1', 'node2'],
        ['node2', 'node1'],
      ],
    });
    expect(events.expire(1e9)).toEqual([]);
    const [end] = events.translate({
      at: at(2),
      kind: 'heal',
      node: null,
      detail: { faults: ['f1'] },
    });
    expect(end).toMatchObject({ kind: 'fault', phase: 'end', id: 'f1', t: 2 });
  });

  it('tell the end of a fault that expires, which nobody reports', () => {
    const events = newEvents();
    const detail = { id: 'f1', expires: 1_000_300, ...partition };
    events.translate({ at: at(1), kind: 'fault', node: null, detail });
    expect(events.expire(299)).toEqual([]);
    expect(events.expire(300)).toMatchObject([{ phase: 'end', t: 300 }]);
    expect(events.expire(400)).toEqual([]);
  });
});
