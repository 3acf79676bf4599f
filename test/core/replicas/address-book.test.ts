// Tests the address book of a node: which information it accepts and passes on.

import { describe, expect, it } from 'vitest';
import type { Member } from '../../../src/core/model/control-row.ts';
import { logIndex, nodeId } from '../../../src/core/model/ids.ts';
import { KnownMembers } from '../../../src/core/replicas/announcements.ts';
import { memberOf } from '../node/world.ts';

const [node1, node2, node3] = [nodeId('node1'), nodeId('node2'), nodeId('node3')];
const first = [memberOf(node1, 'one'), memberOf(node2, 'two')];

function bookOf(members: readonly Member[] = first): KnownMembers {
  return new KnownMembers({ self: node1, members });
}

function news(index: number, members: readonly Member[], removed: readonly Member[] = []) {
  return { kind: 'address-book', index: logIndex(index), members, removed } as const;
}

describe('an address book', () => {
  it('starts with the members that the host knows, without reporting them as new', () => {
    const book = bookOf();
    expect(book.peers).toEqual([node2]);
    expect(book.take()).toBeNull();
  });

  it('accepts information only from nodes that know a newer state of the control group', () => {
    const book = bookOf();
    const third = [...first, memberOf(node3, 'three')];
    book.onNews(node2, news(9, third));
    expect(book.peers).toEqual([node2, node3]);
    expect(book.take()?.members).toEqual(third);
    book.onNews(node2, news(8, first));
    expect(book.peers).toEqual([node2, node3]);
    expect(book.take()).toBeNull();
  });

  it('knows which peers may have missed a change', () => {
    const book = bookOf();
    book.onNews(node2, news(5, first));
    expect(book.mayBeAheadOf(node2)).toBe(false);
    book.onNews(node3, news(9, [...first, memberOf(node3, 'three')]));
    expect([node2, node3].map((peer) => book.mayBeAheadOf(peer))).toEqual([true, false]);
  });

  it('keeps members that only the host knows, because a replica may be behind', () => {
    const third = memberOf(node3, 'three');
    const book = bookOf([...first, third]);
    book.onNews(node2, news(5, first));
    expect(book.peers).toEqual([node2, node3]);
    book.onNews(node2, news(7, first, [third]));
    expect(book.peers).toEqual([node2]);
    expect(book.take()).toEqual({ members: first, removed: [third] });
  });

  it('uses the addresses of the host, not those of the control group', () => {
    const elsewhere = (member: Member): Member => {
      return { ...member, addresses: { ...member.addresses, peer: 'tcp://127.0.0.1:9000' } };
    };
    const moved = first.map(elsewhere);
    const third = memberOf(node3, 'three');
    const book = bookOf(moved);
    book.onNews(node2, news(5, [...first, third]));
    expect(book.take()?.members).toEqual([...moved, third]);
  });

  it('reports members that have a different disk now', () => {
    const book = bookOf();
    expect(book.onNews(node2, news(3, [first[0] as Member, memberOf(node2, 'another')]))).toEqual([
      node2,
    ]);
    expect(book.onNews(node2, news(4, [first[0] as Member, memberOf(node2, 'another')]))).toEqual(
      [],
    );
  });

  it('is passed on with the index of its state', () => {
    const book = bookOf();
    book.onNews(node2, news(6, first));
    expect(book.news).toEqual(news(6, first));
  });
});
