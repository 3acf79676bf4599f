// SQL transactions as bars to the left of the sequence diagram. A line leads from each statement to the track
// of its connection, and an arrow from a waiting statement to the holder of the lock.

import type { Row } from '../../../../timeline/diagram.ts';
import type { TransactionEvent } from '../../../../timeline/program-events.ts';
import { timeText, visible } from '../descriptions.ts';
import type { Extent, TrackLayout } from '../layout/track-layout.ts';
import type { State } from '../state/shown-state.ts';

const outcomeWords = { commit: 'committed', rollback: 'rolled back', open: 'left open' } as const;
/** Longer names of connections lose the end of their program's name, and keep their number. */
const nameLengthMax = 11;

/** The variables from which tracks.css computes the widths. */
export function trackStyle({ count, places }: TrackLayout): Record<string, number> {
  const longest = [...places.keys()].reduce(
    (max, name) => Math.max(max, shortName(name).length),
    0,
  );
  return { '--tracks': count, '--name-length': longest };
}

function shortName(connection: string): string {
  const name = visible(connection);
  if (name.length <= nameLengthMax) return name;
  const number = name.slice(name.lastIndexOf('#'));
  return `${name.slice(0, nameLengthMax - number.length - 1)}…${number}`;
}

export function TrackLegend() {
  return (
    <ul class="track-legend" aria-label="Legend of transactions">
      <li>Transactions:</li>
      {Object.entries({ ...outcomeWords, wait: 'waits for a lock' }).map(([kind, words]) => (
        <li key={kind}>
          <i class={`transaction is-${kind}`} /> {words}
        </li>
      ))}
    </ul>
  );
}

/** Names each track after the first of its connections that has not ended above the row `top`. */
export function TrackHeadings({
  layout,
  top,
}: {
  readonly layout: TrackLayout;
  readonly top: number;
}) {
  const names: string[] = [];
  for (const [name, { track, bottom }] of layout.places) {
    const previous = layout.places.get(names[track] ?? '');
    if (previous === undefined || (previous.bottom < top && bottom >= top)) names[track] = name;
  }
  return (
    <li class="track-headings" aria-hidden="true">
      {names.map((name) => (
        <div key={name} title={visible(name)}>
          <span>{shortName(name)}</span>
        </div>
      ))}
    </li>
  );
}

/** Draws what touches the rows from `first` to `last`. Screen readers get `OpenTransactions` instead. */
export function Tracks(props: {
  readonly state: State;
  readonly layout: TrackLayout;
  readonly first: number;
  readonly last: number;
}) {
  const { state, layout, first, last } = props;
  const { rows, rowIndex } = state;
  const isInView = ({ top, bottom }: Extent): boolean => bottom >= first && top <= last;
  const styleOf = (connection: string, { top, bottom }: Extent) => ({
    '--track': layout.places.get(connection)?.track ?? 0,
    '--top': Math.max(top, first - 1),
    '--bottom': Math.min(bottom, last + 1),
  });
  return (
    <div class="sql-tracks" aria-hidden="true">
      {layout.bars.filter(isInView).map((bar) => {
        const { event } = bar.transaction;
        const title = transactionText(state, event);
        const current = event.connection === rows[rowIndex]?.connection ? 'current' : '';
        const piece = (kind: string, extent: Extent) => (
          <i
            class={`transaction is-${kind} ${current}`}
            style={styleOf(event.connection, extent)}
            title={title}
          />
        );
        return [
          piece(event.outcome, bar),
          ...bar.waits.filter(isInView).map((wait) => piece('wait', wait)),
        ];
      })}
      {rows.slice(first, last).map((row, at) => (
        <Statement key={first + at} row={row} at={first + at} layout={layout} />
      ))}
    </div>
  );
}

function Statement(props: {
  readonly row: Row;
  readonly at: number;
  readonly layout: TrackLayout;
}) {
  const { row, at, layout } = props;
  const { connection, event } = row;
  if (connection === undefined || event.kind !== 'step') return null;
  const track = layout.places.get(connection)?.track ?? 0;
  const holder = layout.places.get(event.waitsFor ?? '')?.track;
  return (
    <div class="statement" style={{ '--track': track, '--top': at }}>
      {holder !== undefined && (
        <i class={holder < track ? 'to-left' : 'to-right'} style={{ '--holder': holder }} />
      )}
      <span title={visible(connection)}>{shortName(connection)}</span>
    </div>
  );
}

export function OpenTransactions({ state, t }: { readonly state: State; readonly t: number }) {
  const open = state.transactions.openAt(t);
  if (open.length === 0) return null;
  return (
    <section class="open-transactions" aria-label="Open transactions">
      <h3>Transactions open at this moment</h3>
      <ul>
        {open.map(({ event }) => (
          <li key={`${event.connection} ${event.t}`}>{transactionText(state, event)}</li>
        ))}
      </ul>
    </section>
  );
}

/** For example `api#2: began at 0.010 s, committed at 0.014 s`. */
function transactionText(state: State, { connection, t, ms, outcome }: TransactionEvent): string {
  const at = (time: number): string => ` at ${timeText(time, state.eventStore.latest.opening, 3)}`;
  const end = `${outcomeWords[outcome]}${outcome === 'open' ? '' : at(t + ms)}`;
  return `${visible(connection)}: began${at(t)}, ${end}`;
}
