// Two panels beside the picture: what happened, and the faults with their commands.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import type { TimelineEvent, TimelineHeader } from '../../../../timeline/event.ts';
import type { EventLine } from '../../../../timeline/format-event.ts';
import { timeText, visible } from '../descriptions.ts';
import { useEffect, useRef, useState } from '../preact.ts';
import { CommandRow, type RunCommand } from './commands.tsx';

const linesShown = 300;

export function EventsPanel(props: {
  readonly lines: readonly EventLine[];
  readonly opening: TimelineHeader | null;
  readonly t: number;
  readonly onSeek: (t: number) => void;
}) {
  const { lines, opening, t, onSeek } = props;
  const next = lines.findIndex((line) => line.t > t);
  const current = (next === -1 ? lines.length : next) - 1;
  const first = Math.max(0, Math.min(current - linesShown / 2, lines.length - linesShown));
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => keepInView(list.current), [current, lines[current]?.t]);
  if (lines.length === 0) return <p class="empty">Nothing has happened yet.</p>;
  return (
    <ol class="events" ref={list}>
      {lines.slice(first, first + linesShown).map((line, index) => (
        <li key={`${line.t} ${line.event.kind}`} class={first + index > current ? 'later' : ''}>
          <button
            type="button"
            aria-current={first + index === current ? 'step' : undefined}
            onClick={() => onSeek(line.t)}
          >
            <time>{timeText(line.t, opening)}</time>
            <i class={toneOf(line.event, opening)} aria-hidden="true" />
            <span>{visible(line.text)}</span>
          </button>
        </li>
      ))}
    </ol>
  );
}

/** Scrolls the list only, not the page. */
function keepInView(list: HTMLElement | null): void {
  const item = list?.querySelector<HTMLElement>('[aria-current]');
  const frame = list?.parentElement;
  if (!item || !frame || list?.contains(document.activeElement)) return;
  frame.scrollTop = item.offsetTop - frame.clientHeight / 2;
}

function toneOf(event: TimelineEvent, opening: TimelineHeader | null): string {
  if (event.kind === 'fault') return event.phase === 'start' ? 'bad' : 'good';
  if (event.kind === 'condition') return event.condition === 'up' ? 'good' : 'bad';
  if (event.kind === 'verdict' || event.kind === 'step') return 'bad';
  if (event.kind === 'state') return 'leader';
  if (event.kind !== 'role') return 'plain';
  // In a PBFT cluster, a follower's event can announce a new primary, if that node learns of it first.
  const isNews = opening?.consensus === 'pbft' && event.role === 'follower';
  return event.role === 'leader' || isNews ? 'leader' : 'plain';
}

/** The faults that are active, and the commands that start and end them. */
export function FaultsPanel(props: {
  readonly clusterState: ClusterState;
  readonly run: RunCommand | null;
}) {
  const { clusterState, run } = props;
  const faults = [...clusterState.faults.values()];
  return (
    <>
      <h3>Active faults</h3>
      {faults.length === 0 && <p class="hint">None at this moment.</p>}
      <ul class="faults">
        {faults.map(({ id, text }) => (
          <li key={id}>
            <span>{text}</span>
            <CommandRow label="End" words={['heal', id]} run={run} />
          </li>
        ))}
      </ul>
      {run !== null && (
        <>
          <CommandRow label="End all" words={['heal']} run={run} isReady={faults.length > 0} />
          <h3>Split the network</h3>
          <SplitForm clusterState={clusterState} run={run} />
        </>
      )}
    </>
  );
}

function SplitForm({
  clusterState,
  run,
}: {
  readonly clusterState: ClusterState;
  readonly run: RunCommand;
}) {
  const [side, setSide] = useState<readonly string[]>([]);
  const names = clusterState.sortedNodes.map(({ name }) => name);
  const others = names.filter((name) => !side.includes(name));
  const toggle = (name: string): void =>
    setSide(side.includes(name) ? side.filter((each) => each !== name) : [...side, name]);
  return (
    <>
      <fieldset class="side-choice">
        <legend>Separate these nodes from the others</legend>
        {names.map((name) => (
          <label key={name}>
            <input type="checkbox" checked={side.includes(name)} onChange={() => toggle(name)} />
            {name}
          </label>
        ))}
      </fieldset>
      <CommandRow
        label="Separate"
        words={['split', side.join(',') || 'NODE']}
        run={run}
        isReady={side.length > 0 && others.length > 0}
      />
    </>
  );
}
