// The Keys tab: a table of keys, a form, where the selected key is stored, and what was done with it.

import type { EntryEvent, OperationEvent } from '../../../../database/events/node-events.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { activityOf } from '../../../../timeline/format-event.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import { timeText } from '../descriptions.ts';
import { useMemo } from '../preact.ts';
import type { EventStore } from '../state/event-store.ts';
import { partitionOfKey } from '../state/key-partition.ts';
import { votersOf } from '../state/replica-history.ts';
import { hasPartitions } from '../state/shown-group.ts';
import type { State } from '../state/shown-state.ts';
import type { RunCommand } from './commands.tsx';
import { KeyForm } from './key-form.tsx';
import { useKeyPages } from './key-queries.ts';
import { KeyTable } from './key-table.tsx';
import { shownKey } from './replicas.tsx';

const shownMax = 30;
const keyLengthMax = 60;
/** How many events are searched, which covers some minutes of a busy cluster. */
const searchedMax = 200_000;

/** Shows a key's partition, its replicas, and the operations on it. */
export function KeysPanel(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly run: RunCommand | null;
}) {
  const { state, clusterState, run } = props;
  const { eventStore } = state;
  const key = shownKey(state);
  // Rounded, so that the search does not run in every frame.
  const t = Math.ceil(state.playhead.t / 500) * 500;
  const pages = useKeyPages(state);
  const { prefix } = pages;
  const used = useMemo(() => keysBefore(eventStore, t, prefix), [eventStore, t, prefix]);
  const found = useMemo(
    () => activityBefore(clusterState, eventStore, t, key),
    [eventStore, t, key],
  );
  return (
    <div class="keys">
      <KeyTable state={state} pages={pages} used={used} />
      <label class="field">
        <span>Key</span>
        <input
          value={state.key}
          id="key"
          placeholder={key === '' ? 'user:1001' : shortText(key, keyLengthMax)}
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => {
            state.key = currentTarget.value;
          }}
        />
      </label>
      {/* Without buttons, the form stays only so that typed text can still be copied. */}
      {(run !== null || state.keyInputs.findDraft(key, null) !== null) && (
        <KeyForm state={state} clusterState={clusterState} pages={pages} run={run} />
      )}
      {key === '' ? (
        <p class="hint">Enter a key to see where it is stored and what was done with it.</p>
      ) : (
        <Place
          clusterState={clusterState}
          keyText={key}
          voters={votersOf(state.replicas.at(key, state.playhead.t))}
        />
      )}
      <ol class="events">
        {found.map(({ event, text, times }, index) => (
          <li key={`${event.t} ${index}`}>
            <button type="button" onClick={() => state.seek(event.t)}>
              <time>{timeText(event.t, clusterState.opening)}</time>
              <i class={event.kind === 'operation' ? event.outcome : 'plain'} aria-hidden="true" />
              <span>{times === 1 ? text : `${text} (${times} times)`}</span>
            </button>
          </li>
        ))}
      </ol>
    </div>
  );
}

/** key → partition → replicas, with the leader first. */
function Place({
  clusterState,
  keyText,
  voters,
}: {
  readonly clusterState: ClusterState;
  readonly keyText: string;
  readonly voters: readonly string[];
}) {
  const group = partitionOfKey(keyText, clusterState.opening?.partitions ?? 1);
  const leader = clusterState.leaderOf(group)?.node;
  const placed = clusterState.partitions.get(group)?.voters;
  const replicas = clusterState.sortedNodes.filter(
    ({ name, replicas }) =>
      placed?.includes(name) ?? (replicas.has(group) || voters.includes(name)),
  );
  return (
    <ol class="path">
      <li>
        <small>key</small>
        {shortText(keyText, keyLengthMax)}
      </li>
      {hasPartitions(clusterState) && (
        <li>
          <small>partition</small>
          {group}
        </li>
      )}
      <li>
        <small>replicas</small>
        <span>
          {leader !== undefined && <b>{`${leader} (${clusterState.words.leader}) `}</b>}
          {replicas
            .filter(({ name }) => name !== leader)
            .map(({ name, condition }) =>
              condition === 'up' ? name : `${name}\u00a0(${condition})`,
            )
            .join(' ')}
        </span>
      </li>
    </ol>
  );
}

type Activity = OperationEvent | EntryEvent;

function* recent(eventStore: EventStore, t: number): Generator<Activity> {
  let searched = 0;
  for (const event of eventStore.before(t)) {
    searched += 1;
    if (searched > searchedMax) return;
    if (event.kind === 'operation' || event.kind === 'entry') yield event;
  }
}

interface Line {
  /** The latest of the events with this text. */
  readonly event: Activity;
  readonly text: string;
  times: number;
}

/** Returns the activity on a key, newest first. Repetitions, such as a client's retries, share a line. */
function activityBefore(
  clusterState: ClusterState,
  eventStore: EventStore,
  t: number,
  key: string,
): readonly Line[] {
  const lines: Line[] = [];
  if (key === '') return lines;
  for (const event of recent(eventStore, t)) {
    if (!event.keys.includes(key)) continue;
    const text = lineText(event, clusterState);
    const last = lines.at(-1);
    if (last?.text === text) last.times += 1;
    else if (lines.push({ event, text, times: 1 }) === shownMax) break;
  }
  return lines;
}

/** Describes an activity. Nodes know clients only by an id, so live events name the node instead. */
function lineText(event: Activity, clusterState: ClusterState): string {
  const keys = event.keys.map((key) => shortText(key, keyLengthMax));
  const client = event.kind === 'operation' &&
    event.node !== null && { client: `via ${event.node}` };
  return activityOf({ ...event, keys, ...client }, clusterState);
}

/** Returns recently used keys with this prefix. */
function keysBefore(eventStore: EventStore, t: number, prefix: string): readonly string[] {
  const keys = new Set<string>();
  for (const event of recent(eventStore, t)) {
    for (const key of event.keys) if (key.startsWith(prefix)) keys.add(key);
    if (keys.size >= shownMax) break;
  }
  return [...keys].slice(0, shownMax).sort();
}
