// The sequence diagram: a lane for each node or program, and time from top to bottom. Only the rows in view
// are drawn, so the length of a run does not matter.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { labelOf, type Row, type RowKind } from '../../../../timeline/diagram.ts';
import { allLanes } from '../../../../timeline/explain/steps.ts';
import { laneName, placeText, standingOf, timeText, visible } from '../descriptions.ts';
import { layOutTracks, type TrackLayout } from '../layout/track-layout.ts';
import { useLayoutEffect, useMemo, useRef, useState } from '../preact.ts';
import { hasPartitions } from '../state/shown-group.ts';
import type { State } from '../state/shown-state.ts';
import { TrackHeadings, TrackLegend, Tracks, trackStyle } from './tracks.tsx';

/** The height of a row in pixels. It must match sequence.css and tracks.css. */
const rowHeight = 26;
/** Extra rows that are drawn above and below the view, so that fast scrolling shows no gap. */
const spareRows = 12;

interface SequenceProps {
  readonly state: State;
  readonly clusterState: ClusterState;
}

export function Sequence({ state, clusterState }: SequenceProps) {
  const { rows, rowIndex: current, lanes } = state;
  const frame = useRef<HTMLDivElement>(null);
  const [top, setTop] = useState(0);
  const inView = Math.ceil((frame.current?.clientHeight ?? innerHeight) / rowHeight);
  const first = Math.max(0, Math.min(top, rows.length - inView) - spareRows);
  const last = first + inView + 2 * spareRows;
  const layout = useMemo(() => layOutTracks(rows, state.transactions), [rows, state.version]);
  useLayoutEffect(() => reveal(frame.current, current, rows[current]), [rows, rows[current]]);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = stepOfKey(event.key, Math.max(1, inView - 3), rows.length);
    if (step === undefined) return;
    event.preventDefault();
    state.chooseRow(current + step);
  };
  // Focus the list instead of the clicked row, because a row's element is removed when it scrolls out of
  // view.
  const onClick = ({ currentTarget, clientY }: MouseEvent): void => {
    const list = currentTarget as HTMLElement;
    state.chooseRow(Math.floor((clientY - list.getBoundingClientRect().top) / rowHeight));
    list.focus({ preventScroll: true });
  };
  return (
    <section class="sequence" aria-label="Sequence diagram">
      <Filters state={state} shown={rows.length} />
      {layout.count > 0 && <TrackLegend />}
      <div
        class={layout.count > 0 ? 'frame with-tracks' : 'frame'}
        ref={frame}
        style={{ '--lanes': Math.max(1, lanes.length), ...trackStyle(layout) }}
        onScroll={({ currentTarget }) => setTop(Math.floor(currentTarget.scrollTop / rowHeight))}
      >
        <Lanes {...{ state, clusterState, layout, top }} />
        <div
          class="rows"
          role="listbox"
          tabIndex={0}
          aria-label="Messages, faults and log lines"
          aria-activedescendant={current === -1 ? undefined : `row-${current}`}
          style={{ height: `${rows.length * rowHeight}px` }}
          onKeyDown={onKeyDown}
          onClick={onClick}
        >
          {rows.slice(first, last).map((row, at) => (
            <RowMark
              key={first + at}
              {...{ state, row, lanes }}
              at={first + at}
              current={current}
            />
          ))}
          {layout.count > 0 && <Tracks {...{ state, layout, first, last }} />}
        </div>
        {rows.length === 0 && <p class="empty">Nothing matches.</p>}
      </div>
    </section>
  );
}

/** By how many rows a key moves the selection. */
function stepOfKey(key: string, page: number, all: number): number | undefined {
  return { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -all, End: all }[key];
}

/** Scrolls only if the row is out of view. Shows what follows a fault, and what precedes other rows. */
function reveal(frame: HTMLElement | null, at: number, row: Row | undefined): void {
  if (frame === null || at === -1) return;
  const header = frame.querySelector('.lanes')?.clientHeight ?? 0;
  const y = at * rowHeight;
  const height = frame.clientHeight - header;
  const beyond = y + rowHeight - (frame.scrollTop + height);
  if (y >= frame.scrollTop && beyond <= 0) return;
  if (beyond > 0 && beyond <= rowHeight) frame.scrollTop += beyond;
  else if (beyond < 0 && frame.scrollTop - y <= rowHeight) frame.scrollTop = y;
  else frame.scrollTop = y - (row?.kind === 'fault' ? 0.25 : 0.75) * height;
}

const choices: readonly (readonly [RowKind, string])[] = [
  ['client', 'Clients'],
  ['message', 'Messages'],
  ['state', 'States'],
  ['log', 'Logs'],
];

function Filters({ state, shown }: { readonly state: State; readonly shown: number }) {
  const { cause, diagram, hiddenKinds: hidden } = state;
  const total = diagram.rows.length;
  return (
    <div class="filters">
      <input
        type="search"
        id="search"
        aria-label="Search"
        placeholder="Search (/)"
        autocomplete="off"
        spellcheck={false}
        value={state.query}
        onInput={({ currentTarget }) => state.search(currentTarget.value)}
      />
      {cause !== null && (
        <label class="cause-only">
          <input
            type="checkbox"
            checked={state.showsCauseOnly}
            onChange={() => (state.showsCauseOnly = !state.showsCauseOnly)}
          />
          Only the cause
        </label>
      )}
      {choices
        .filter(([kind]) => diagram.kinds.has(kind))
        .map(([kind, name]) => (
          <label key={kind} class="kind">
            <input
              type="checkbox"
              checked={!hidden.includes(kind)}
              onChange={() => state.toggleKind(kind)}
            />
            {name}
          </label>
        ))}
      <output class="hint" aria-live="off">
        {shown < total && `${shown.toLocaleString('en')} of `}
        {total.toLocaleString('en')} {total === 1 ? 'row' : 'rows'}
      </output>
    </div>
  );
}

/** The lane headings. Each shows its node's current role, and a click on it shows only that lane's rows. */
function Lanes(props: SequenceProps & { readonly layout: TrackLayout; readonly top: number }) {
  const { state, clusterState, layout, top } = props;
  return (
    <ul class="lanes" aria-label="Lanes">
      {layout.count > 0 && <TrackHeadings layout={layout} top={top} />}
      {state.lanes.map((lane) => {
        const node = clusterState.nodes.get(lane);
        const {
          role = 'none',
          words = '',
          term = null,
        } = node ? standingOf(node, clusterState) : {};
        const standing = term === null ? words : `${words}, ${clusterState.words.term} ${term}`;
        const group = hasPartitions(clusterState) && term !== null ? 'control group: ' : '';
        return (
          <li key={lane} class={`${role} ${node?.condition ?? ''}`}>
            <button
              type="button"
              title={`Show only the rows of ${laneName(lane)}`}
              aria-pressed={state.selected === lane}
              onClick={() => (state.selected = state.selected === lane ? null : lane)}
            >
              <b>{laneName(lane)}</b> <small>{visible(`${group}${standing}`)}</small>
            </button>
          </li>
        );
      })}
    </ul>
  );
}

function RowMark(props: {
  readonly state: State;
  readonly row: Row;
  readonly lanes: readonly string[];
  readonly at: number;
  readonly current: number;
}) {
  const { state, row, lanes, at, current } = props;
  const { t, kind, from, to, isLost } = row;
  const centerOf = (lane: string): number => (100 * (lanes.indexOf(lane) + 0.5)) / lanes.length;
  const start = centerOf(from);
  const end = centerOf(to ?? from);
  const left = Math.min(start, end);
  const right = Math.max(start, end);
  const shape =
    from === allLanes ? 'across' : start === end ? 'note' : end > start ? 'right' : 'left';
  const loss = isLost ? 'lost: ' : '';
  const text = visible(`${kind === 'fault' ? '' : loss}${labelOf(row)}`);
  const isFailing = state.cause?.failing.includes(row);
  // A label runs toward the side that has more room.
  const isLate = left + right > 110;
  return (
    <div
      id={`row-${at}`}
      role="option"
      tabIndex={-1}
      class={['row', `of-${kind}`, shape, isLost && 'lost', isFailing && 'failing']
        .filter(Boolean)
        .join(' ')}
      style={{ top: `${at * rowHeight}px`, '--left': `${left}%`, '--right': `${100 - right}%` }}
      aria-selected={at === current}
      aria-label={`${placeText(row)}${text}`}
    >
      <time>{timeText(t, state.eventStore.latest.opening, 3)}</time>
      <div>
        <i />
        <span class={isLate ? 'late' : ''}>
          {row.event.kind === 'step' ? <StepLabel text={text} /> : text}
        </span>
      </div>
    </div>
  );
}

/** If the label is too long, the request is cut instead of its outcome. */
function StepLabel({ text }: { readonly text: string }) {
  const at = text.search(/ → | waits for the lock |$/);
  return (
    <>
      <code>{text.slice(0, at)}</code>
      <samp>{text.slice(at)}</samp>
    </>
  );
}
