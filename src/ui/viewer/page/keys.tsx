// The panel for one key: where it is stored, and what was done with it.

import type { ClusterState } from '../../../database/timeline/cluster-state.ts';
import type { EntryEvent, OperationEvent } from '../../../database/timeline/event.ts';
import { activityOf } from '../../../database/timeline/format-event.ts';
import { CommandRow, type Run } from './commands.tsx';
import { timeText } from './descriptions.ts';
import type { EventStore } from './event-store.ts';
import { partitionOfKey } from './key-partition.ts';
import { useMemo, useState } from './preact.ts';
import type { State } from './shown-state.ts';

const shownMax = 30;
/** Enough for some minutes of a busy cluster. */
const searchedMax = 200_000;

/** The way of a key: its partition, the replicas, and what was done with it. */
export function KeysPanel(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly run: Run | null;
}) {
  const { state, clusterState, run } = props;
  const { eventStore, key } = state;
  // Rounded, so that the search does not run in every frame.
  const t = Math.ceil(state.playhead.t / 500) * 500;
  const [value, setValue] = useState('hello');
  const used = useMemo(() => keysBefore(eventStore, t), [eventStore, t]);
  const found = useMemo(() => activityBefore(eventStore, t, key), [eventStore, t, key]);
  return (
    <>
      <label class="field">
        <span>Key</span>
        <input
          value={key}
          list="keys"
          placeholder="user:1001"
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => {
            state.key = currentTarget.value;
          }}
        />
        <datalist id="keys">
          {used.map((each) => (
            <option key={each} value={each} />
          ))}
        </datalist>
      </label>
      {run !== null && (
        <label class="field">
          <span>Value</span>
          <input value={value} onInput={({ currentTarget }) => setValue(currentTarget.value)} />
        </label>
      )}
      <CommandRow label="Write" words={['put', key, value]} run={run} isReady={key !== ''} />
      <CommandRow label="Read" words={['get', key]} run={run} isReady={key !== ''} />
      {key === '' ? (
        <p class="hint">Enter a key to see where it is stored and what was done with it.</p>
      ) : (
        <Place clusterState={clusterState} keyText={key} />
      )}
      <ol class="events">
        {found.map((event, index) => (
          <li key={`${event.t} ${index}`}>
            <button type="button" onClick={() => state.seek(event.t)}>
              <time>{timeText(event.t, clusterState.opening)}</time>
              <i class={event.kind === 'operation' ? event.outcome : 'plain'} aria-hidden="true" />
              <span>{activityOf(event, clusterState)}</span>
            </button>
          </li>
        ))}
      </ol>
    </>
  );
}

/** key → partition → replicas, with the leader first. */
function Place({
  clusterState,
  keyText,
}: {
  readonly clusterState: ClusterState;
  readonly keyText: string;
}) {
  const group = partitionOfKey(keyText, clusterState.opening?.partitions ?? 1);
  const leader = clusterState.leaderOf(group)?.node;
  const replicas = clusterState.sortedNodes.filter(({ replicas }) => replicas.has(group));
  return (
    <ol class="path">
      <li>
        <small>key</small>
        {keyText}
      </li>
      {!clusterState.isPbft && (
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
            .map(({ name }) => name)
            .filter((name) => name !== leader)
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

function activityBefore(eventStore: EventStore, t: number, key: string): readonly Activity[] {
  const found: Activity[] = [];
  if (key === '') return found;
  for (const event of recent(eventStore, t)) {
    if (event.keys.includes(key)) found.push(event);
    if (found.length === shownMax) break;
  }
  return found;
}

/** Suggestions for the input. */
function keysBefore(eventStore: EventStore, t: number): readonly string[] {
  const keys = new Set<string>();
  for (const event of recent(eventStore, t)) {
    for (const key of event.keys) keys.add(key);
    if (keys.size >= shownMax) break;
  }
  return [...keys].sort();
}
