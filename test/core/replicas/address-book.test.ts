// Tests the address book of a node: which information it accepts and passes on.

import { describe, expect, it } from 'vitest';
import type { Member } from '../../../src/core/model/control-row.ts';
import { logIndex, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { KnownMembers } from '../../../src/core/replicas/known-members.ts';
import { memberOf } from '../node/world.ts';

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const node3 = nodeId('node3');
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
    book.onNews(news(9, third));
    expect(book.peers).toEqual([node2, node3]);
    expect(book.take()?.members).toEqual(third);
    book.onNews(news(8, first));
    expect(book.peers).toEqual([node2, node3]);
    expect(book.take()).toBeNull();
  });

  it('learns of members that have joined from the cluster file', () => {
    const book = bookOf();
    book.onNews(news(5, first));
    const third = memberOf(node3, 'three');
    expect(book.onListed({ members: [...first, third], removed: [] })).toEqual([node3]);
    expect(book.take()?.members).toEqual([...first, third]);
    expect(book.onListed({ members: [...first, third], removed: [] })).toEqual([]);
    expect(book.take()).toBeNull();
  });

  it('takes a replaced disk from the file, also after an older state of the control group', () => {
    const book = bookOf();
    book.onNews(news(5, first));
    const replaced = [first[0] as Member, memberOf(node2, 'another')];
    expect(book.onListed({ members: replaced, removed: [storageId('two')] })).toEqual([node2]);
    book.onNews(news(6, first));
    expect(book.take()?.members).toEqual(replaced);
  });

  it('does not go back to a disk of a file that is behind the control group', () => {
    const book = bookOf();
    const replaced = [first[0] as Member, memberOf(node2, 'another')];
    book.onNews(news(5, replaced));
    expect(book.onListed({ members: first, removed: [] })).toEqual([]);
    expect(book.take()?.members).toEqual(replaced);
  });

  it('keeps its own disk when the file has given its name to another one', () => {
    const book = bookOf();
    book.onNews(news(5, first));
    book.onListed({
      members: [memberOf(node1, 'successor'), first[1] as Member],
      removed: [storageId('one')],
    });
    expect(book.take()).toBeNull();
    expect(book.news.members).toEqual(first);
  });

  it('keeps members that only the host knows, because a replica may be behind', () => {
    const third = memberOf(node3, 'three');
    const book = bookOf([...first, third]);
    book.onNews(news(5, first));
    expect(book.peers).toEqual([node2, node3]);
    book.onNews(news(7, first, [third]));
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
    book.onNews(news(5, [...first, third]));
    expect(book.take()?.members).toEqual([...moved, third]);
  });

  it('reports members that have a different disk now', () => {
    const book = bookOf();
    expect(book.onNews(news(3, [first[0] as Member, memberOf(node2, 'another')]))).toEqual([node2]);
    expect(book.onNews(news(4, [first[0] as Member, memberOf(node2, 'another')]))).toEqual([]);
  });

  it('is passed on with the index of its state', () => {
    const book = bookOf();
    book.onNews(news(6, first));
    expect(book.news).toEqual(news(6, first));
  });
});

describe('a removed member that the cluster file still lists', () => {
  const old = memberOf(node3, 'old');
  const file = { members: [...first, old], removed: [] };
  const laterRemovals = (index: number) =>
    Array.from({ length: limits.removedMembersMax }, (_, i) =>
      memberOf(nodeId('node4'), `${index}.${i}`),
    );

  it('is not passed on', () => {
    const book = bookOf(file.members);
    book.onNews(news(500, first, laterRemovals(500)));
    expect(book.news.members).toEqual(first);
  });

  it('is dropped by a node that was cut off until the control group forgot the removal', () => {
    const book = bookOf(file.members);
    book.onNews(news(5, file.members));
    book.onNews(news(500, first, laterRemovals(500)));
    expect(book.peers).toEqual([node2]);
  });

  it.each([
    ['before', file.members],
    ['after', first],
  ])(
    'stays removed while others are forgotten, if it joined %s this node started',
    (_, atStart) => {
      const book = bookOf(atStart);
      book.onNews(news(10, first, [old]));
      for (const index of [500, 1000, 1500]) book.onNews(news(index, first, laterRemovals(index)));
      expect([book.peers, book.isFull]).toEqual([[node2], true]);
      book.onListed(file);
      expect([book.peers, book.isFull]).toEqual([[node2], false]);
    },
  );
});
