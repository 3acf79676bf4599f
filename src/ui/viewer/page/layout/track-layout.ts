// Places transactions beside the rows of the sequence diagram, in a track for each connection. Positions are
// counted in rows, and the middle of row 0 is at 0.5. Bars overlap if their transactions did, however short
// these were.

import { firstWhere } from '../../../../core/model/binary-search.ts';
import { byNumber } from '../../../../core/model/ids.ts';
import type { Row } from '../../../../timeline/diagram.ts';
import type { Transaction, Transactions } from '../state/transactions.ts';

export interface Extent {
  readonly top: number;
  readonly bottom: number;
}

interface Bar extends Extent {
  readonly transaction: Transaction;
  readonly waits: readonly Extent[];
}

/** The part of a track that one connection occupies. */
interface Place extends Extent {
  readonly track: number;
}

export interface TrackLayout {
  readonly count: number;
  readonly bars: readonly Bar[];
  /** By connection. Those that share a track come from top to bottom. */
  readonly places: ReadonlyMap<string, Place>;
}

/** Up to this many connections each get their own track. Beyond it, later ones reuse free tracks. */
const ownTracksMax = 6;

export function layOutTracks(rows: readonly Row[], { all }: Transactions): TrackLayout {
  if (all.length === 0) return { count: 0, bars: [], places: new Map() };
  const indexes = new Map(rows.map(({ event }, at) => [event, at]));
  // A filter can leave thousands of transactions between two rows. They are left out like their statements.
  const shown = all.filter(
    ({ start, end, neighbors }) =>
      rowsBefore(rows, start) < rowsBefore(rows, end) ||
      neighbors.some((step) => indexes.has(step)),
  );
  const times = shown.flatMap(({ start, end, waits }) => [
    start,
    end,
    ...waits.flatMap((wait) => [wait.start, Math.min(wait.end, end)]),
  ]);
  const positions = positionsOf(rows, times);
  const at = (t: number): number => positions.get(t) ?? 0;
  const bars = shown.map((transaction) => {
    const { start, end } = transaction;
    const waits = transaction.waits.map((wait) => {
      // Many rows can have the same time, so a wait begins at its own row if that is shown.
      const row = indexes.get(wait.step);
      return {
        top: row === undefined ? at(wait.start) : row + 0.5,
        bottom: at(Math.min(wait.end, end)),
      };
    });
    return { transaction, top: at(start), bottom: at(end), waits };
  });
  return { bars, ...assignTracks(extentsOfConnections(rows, bars)) };
}

function rowsBefore(rows: readonly Row[], t: number): number {
  return firstWhere(rows, (row) => row.t >= t);
}

/** Spreads the times between two rows evenly over the distance between the middles of these rows. */
function positionsOf(rows: readonly Row[], times: readonly number[]): ReadonlyMap<number, number> {
  const sorted = [...new Set(times)].sort((a, b) => a - b);
  const gaps = Map.groupBy(sorted, (t) => rowsBefore(rows, t));
  const positions = new Map<number, number>();
  for (const [gap, inGap] of gaps) {
    const top = Math.max(0, gap - 0.5);
    const distance = (gap + 0.5 - top) / (inGap.length + 1);
    for (const [at, t] of inGap.entries()) positions.set(t, top + (at + 1) * distance);
  }
  return positions;
}

function extentsOfConnections(rows: readonly Row[], bars: readonly Bar[]): Map<string, Extent> {
  const extents = new Map<string, Extent>();
  const extend = (connection: string, top: number, bottom: number): void => {
    const known = extents.get(connection) ?? { top, bottom };
    extents.set(connection, {
      top: Math.min(known.top, top),
      bottom: Math.max(known.bottom, bottom),
    });
  };
  for (const { transaction, top, bottom } of bars)
    extend(transaction.event.connection, top, bottom);
  for (const [at, { connection, event }] of rows.entries()) {
    if (connection !== undefined) extend(connection, at, at + 1);
    if (event.kind === 'step' && event.waitsFor !== undefined) extend(event.waitsFor, at, at + 1);
  }
  return extents;
}

/** The tracks are in the order of the names of their first connections. */
function assignTracks(extents: ReadonlyMap<string, Extent>): Omit<TrackLayout, 'bars'> {
  const tracks: { readonly name: string; bottom: number; readonly users: [string, Extent][] }[] =
    [];
  for (const [name, extent] of [...extents].sort(([, a], [, b]) => a.top - b.top)) {
    const free = tracks.find(
      ({ bottom }) => extents.size > ownTracksMax && bottom + 1 <= extent.top,
    );
    const track = free ?? { name, bottom: 0, users: [] };
    if (free === undefined) tracks.push(track);
    track.bottom = extent.bottom;
    track.users.push([name, extent]);
  }
  const places = tracks
    .sort((a, b) => byNumber(a.name, b.name))
    .flatMap(({ users }, track) =>
      users.map(([name, extent]) => [name, { ...extent, track }] as const),
    );
  return { count: tracks.length, places: new Map(places) };
}
