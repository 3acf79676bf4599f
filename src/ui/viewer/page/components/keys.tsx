// The Keys tab: a list of keys, where the selected key is stored, and what was done with it.

import { consistencies } from '../../../../core/model/operation.ts';
import type { EntryEvent, OperationEvent } from '../../../../database/events/node-events.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { activityOf } from '../../../../timeline/format-event.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import { timeText } from '../descriptions.ts';
import { useEffect, useMemo, useState } from '../preact.ts';
import type { EventStore } from '../state/event-store.ts';
import { partitionOfKey } from '../state/key-partition.ts';
import { votersOf } from '../state/replica-history.ts';
import type { State } from '../state/shown-state.ts';
import { CommandRow, fetchKeys, type RunCommand, type StoredKeys } from './commands.tsx';
import { shownKey, typingMs } from './replicas.tsx';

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
  // Only typing narrows the list, so that it stays as it is when one of its keys is clicked.
  const [prefix, setPrefix] = useState('');
  const [stored, refresh] = useStoredKeys(state, prefix);
  const used = useMemo(() => keysBefore(eventStore, t, prefix), [eventStore, t, prefix]);
  const found = useMemo(
    () => activityBefore(clusterState, eventStore, t, key),
    [eventStore, t, key],
  );
  return (
    <>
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
            setPrefix(currentTarget.value);
          }}
        />
      </label>
      <KeyList state={state} stored={stored} used={used} refresh={refresh} />
      {run !== null && (
        <Requests
          clusterState={clusterState}
          keyText={key}
          run={(words) => run(words).finally(refresh)}
        />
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
    </>
  );
}

/**
 * Returns the stored keys, which are null unless the page shows the present, and a function that reads them
 * again. They are not polled, because a scan sends a request to every partition.
 */
function useStoredKeys({ isLive, connection, playhead }: State, prefix: string) {
  const isPresent = isLive && connection === 'open' && playhead.isFollowing;
  const [stored, setStored] = useState<StoredKeys>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    if (!isPresent) return;
    let isWanted = true;
    const read = () => void fetchKeys(prefix).then((found) => isWanted && setStored(found));
    const timer = setTimeout(read, typingMs);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [isPresent, prefix, round]);
  return [isPresent ? stored : null, () => setRound((last) => last + 1)] as const;
}

/** Lists the stored keys if they are known, and otherwise those that the events mention. */
function KeyList(props: {
  readonly state: State;
  readonly stored: StoredKeys | null;
  readonly used: readonly string[];
  readonly refresh: () => void;
}) {
  const { state, stored, used, refresh } = props;
  const keys = stored?.keys ?? used;
  const selected = shownKey(state);
  const title = stored?.keys === undefined ? 'Recently used keys' : 'Stored keys';
  return (
    <section class="key-list" aria-label={title}>
      <p class="hint">
        {stored?.hasMore ? `The first ${keys.length} keys; type a prefix for others` : title}
        {keys.length === 0 && ': none found'}
        {stored !== null && (
          <button type="button" class="copy" onClick={refresh}>
            refresh
          </button>
        )}
      </p>
      <ul>
        {keys.map((key) => (
          <li key={key}>
            <button
              type="button"
              aria-pressed={key === selected}
              onClick={() => {
                state.key = key;
              }}
            >
              {shortText(key, keyLengthMax)}
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

/**
 * The Read and Write buttons. A PBFT cluster has no choice of level or node, because its clients ask all
 * nodes.
 */
function Requests(props: {
  readonly clusterState: ClusterState;
  readonly keyText: string;
  readonly run: RunCommand;
}) {
  const { clusterState, keyText: key, run } = props;
  const [value, setValue] = useState('hello');
  const [via, setVia] = useState('');
  const [level, setLevel] = useState('quorum');
  const flags = [
    ...(clusterState.nodes.has(via) ? ['--via', via] : []),
    ...(level === 'quorum' ? [] : ['--consistency', level]),
  ];
  // After `--`, a key or value that begins with a dash is not taken for a flag.
  const wordsOf = (verb: string, ...args: readonly string[]) =>
    args.some((word) => /^-\D/.test(word))
      ? [verb, ...flags, '--', ...args]
      : [verb, ...args, ...flags];
  return (
    <>
      <label class="field">
        <span>Value</span>
        <input value={value} onInput={({ currentTarget }) => setValue(currentTarget.value)} />
      </label>
      {!clusterState.isPbft && (
        <div class="field routing">
          <label for="via">Via</label>
          <select
            id="via"
            value={via}
            onChange={({ currentTarget }) => setVia(currentTarget.value)}
          >
            <option value="">any node</option>
            {clusterState.sortedNodes.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
          <label for="level">Consistency</label>
          <select
            id="level"
            value={level}
            onChange={({ currentTarget }) => setLevel(currentTarget.value)}
          >
            {consistencies.map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        </div>
      )}
      <CommandRow label="Write" words={wordsOf('put', key, value)} run={run} isReady={key !== ''} />
      <CommandRow label="Read" words={wordsOf('get', key)} run={run} isReady={key !== ''} />
    </>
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
  const replicas = clusterState.sortedNodes.filter(
    ({ name, replicas }) => replicas.has(group) || voters.includes(name),
  );
  return (
    <ol class="path">
      <li>
        <small>key</small>
        {shortText(keyText, keyLengthMax)}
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
