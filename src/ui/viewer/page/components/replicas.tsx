// What each replica holds of a key: one row for each, with its value and the end of its log. Entries with
// the same index are in one column, as in figure 7 of the Raft paper.

import {
  type LoggedEntry,
  type ReplicaState,
  refusedWrite,
  type TextValue,
} from '../../../../core/model/replica-view.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import {
  changeText,
  entryName,
  entryText,
  shortText,
  valueText,
  versionText,
} from '../../../../timeline/replica-event.ts';
import { timeText } from '../descriptions.ts';
import { useEffect, useRef, useState } from '../preact.ts';
import { logColumns, type Sample, votersOf } from '../state/replica-history.ts';
import type { State } from '../state/shown-state.ts';
import { selectKey } from './commands.tsx';

interface ReplicasProps {
  readonly state: State;
  readonly clusterState: ClusterState;
}

/** Waits this long after a keystroke, so that the server is not asked for every prefix of a key. */
export const typingMs = 300;
/** The width of a log entry in pixels. It must match keys.css. */
const entryWidth = 68;
const headWidth = 274;
const narrowWidth = 520;
const termColors = 5;

/** The key that the user has entered, or that of the violation or the story, or else the last written. */
export function shownKey(state: State): string {
  if (state.key !== '') return state.key;
  const violated = state.verdict?.witness.at(-1)?.keys[0];
  return violated ?? state.storyKey ?? state.replicas.latestKey(state.playhead.t) ?? '';
}

/** Appears with the tab of keys, and beside a lesson or scenario once that has used a key. */
export function Replicas({ state, clusterState }: ReplicasProps) {
  const { key: entered, isLive, connection, tab } = state;
  useEffect(() => {
    if (entered === '' || !isLive || connection !== 'open') return;
    const timer = setTimeout(() => void selectKey(entered), typingMs);
    return () => clearTimeout(timer);
  }, [entered, isLive, connection]);
  if (tab !== 'keys' && tab !== 'story') return null;
  const key = shownKey(state);
  const last = state.told.at(-1);
  if (last?.kind === 'question' && last.hidesReplicas && key !== '')
    return (
      <p class="replicas hint">{`The replicas of ${shortText(key, 40)} appear once you have answered.`}</p>
    );
  const samples = state.replicas.at(key, state.playhead.t);
  if (samples.length > 0) return <Table samples={samples} clusterState={clusterState} />;
  return tab === 'keys' ? <p class="replicas hint">{whyEmpty(state, key)}</p> : null;
}

function whyEmpty({ isLive, replicas, playhead }: State, key: string): string {
  if (!isLive && replicas.isEmpty) return 'This run has no record of what its replicas held.';
  if (key === '')
    return isLive ? 'Write or enter a key to see what each replica holds.' : 'No key was used yet.';
  if (isLive && playhead.isFollowing)
    return `No replica of ${shortText(key, 40)} has responded yet.`;
  return `The replicas of ${shortText(key, 40)} were not recorded at this moment.`;
}

function Table(props: {
  readonly samples: readonly Sample[];
  readonly clusterState: ClusterState;
}) {
  const { samples, clusterState } = props;
  const [frame, width] = useWidth();
  const states = samples.map(({ state }) => state);
  const room = width - (width < narrowWidth ? 0 : headWidth);
  const columns = logColumns(states, Math.floor(room / entryWidth));
  const key = shortText(samples[0]?.key ?? '', 40);
  const hasLog = states.some(({ log }) => log !== null);
  const voters = votersOf(samples);
  const changedAt = Math.max(...samples.map(({ t }) => t));
  return (
    <section class="replicas" aria-label={`Replicas of ${key}`} ref={frame}>
      <div class="replicas-title">
        <h2>
          Replicas of <code>{key}</code>
        </h2>
        <span>
          {hasLog && `terms of partition ${states[0]?.partition}, `}
          {`last change at ${timeText(changedAt, clusterState.opening)}`}
        </span>
        {hasLog && (
          <span class="log-legend">
            <i class="committed" /> committed <i class="uncommitted" /> uncommitted{' '}
            <i class="commit-index" /> commit index
          </span>
        )}
      </div>
      <ul>
        {clusterState.sortedNodes.map(({ name, condition }) => {
          const sample = samples.find(({ node }) => node === name);
          if (sample !== undefined)
            return <Row key={name} sample={sample} columns={columns} clusterState={clusterState} />;
          return (
            voters.includes(name) && <SilentRow key={name} node={name} condition={condition} />
          );
        })}
      </ul>
    </section>
  );
}

function useWidth() {
  const frame = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(0);
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (frame.current !== null) observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);
  return [frame, width] as const;
}

/** A replica without a sample, such as one whose node was killed before the page was opened. */
function SilentRow({ node, condition }: { readonly node: string; readonly condition: string }) {
  return (
    <li class="replica is-old" aria-label={`Replica on ${node}`}>
      <div class="holder">
        <b>{node}</b>
        <small>{condition}</small>
      </div>
      <div class="held">
        <small>no response</small>
      </div>
    </li>
  );
}

function Row(props: {
  readonly sample: Sample;
  readonly columns: readonly number[];
  readonly clusterState: ClusterState;
}) {
  const { sample, columns, clusterState } = props;
  const { node, key, state } = sample;
  const { words } = clusterState;
  const observed = clusterState.nodes.get(node);
  const condition = observed?.condition ?? 'up';
  // A sample calls a pre-candidate a candidate.
  const known = observed?.replicas.get(state.partition)?.role;
  const role = state.role === 'candidate' && known === 'pre-candidate' ? known : state.role;
  const isCurrent = condition === 'up' || condition === 'suspect';
  const { version, siblings, unmerged, unmergedCount } = state;
  const writes = unmerged.map((write) => entryText(write, 20));
  if (unmergedCount > writes.length) writes.unshift(`${unmergedCount - writes.length} earlier`);
  return (
    <li class={isCurrent ? 'replica' : 'replica is-old'} aria-label={`Replica on ${node}`}>
      <div class={isCurrent && state.role === 'leader' ? 'holder is-leader' : 'holder'}>
        <b>{node}</b>
        <small>
          {isCurrent ? `${words[role]}, ${words.term} ${state.term}` : `${condition}, last seen`}
        </small>
      </div>
      <div class="held">
        <code title={valueText(state, 100)}>{valueText(state, 100)}</code>
        <small>{version?.index ? `version ${version.index}` : version && versionText(state)}</small>
      </div>
      <Log state={state} keyText={key} columns={columns} />
      {siblings.length > 0 && (
        <p>Concurrent values: {siblings.map((each) => valueText(each, 40)).join(', ')}</p>
      )}
      {writes.length > 0 && <p>Unmerged writes: {writes.join(', ')}</p>}
    </li>
  );
}

function Log(props: {
  readonly state: ReplicaState;
  readonly keyText: string;
  readonly columns: readonly number[];
}) {
  const { state, keyText, columns } = props;
  const { log, commitIndex, lastIndex } = state;
  if (log === null) return <small class="no-log">committed up to index {commitIndex}</small>;
  if (log.length === 0)
    return (
      <small class="no-log">
        {lastIndex === 0 ? 'no entries' : `compacted up to index ${lastIndex}`}
      </small>
    );
  return (
    <ol class="log" aria-label={`Log, committed up to index ${commitIndex}`}>
      {columns.map((index, at) => {
        const entry = log.find((each) => each.index === index);
        const classes = [
          index === commitIndex && 'is-commit-index',
          index > (columns[at - 1] ?? index) + 1 && 'after-gap',
        ];
        return (
          <li
            key={index}
            class={classes.filter(Boolean).join(' ')}
            aria-hidden={entry === undefined}
          >
            {entry && <Entry entry={entry} keyText={keyText} isCommitted={index <= commitIndex} />}
            {!entry && index <= lastIndex && <span class="earlier">…</span>}
          </li>
        );
      })}
    </ol>
  );
}

/** Writes of the key show their value. Other entries of the partition show only their kind. */
function Entry(props: {
  readonly entry: LoggedEntry<TextValue>;
  readonly keyText: string;
  readonly isCommitted: boolean;
}) {
  const { entry, keyText, isCommitted } = props;
  const { index, term } = entry;
  const status = isCommitted ? 'committed' : 'uncommitted';
  const label = `index ${index}, term ${term}, ${status}: ${entryText(entry, 60)}`;
  const isOwn = entry.key === keyText;
  return (
    <div
      class={`entry ${status} term-${term % termColors}${entry.what === refusedWrite ? ' refused' : ''}`}
      role="img"
      aria-label={label}
      title={label}
    >
      <small>
        <span>{index}</span>
        <span>t{term}</span>
      </small>
      {isOwn ? (
        <b>{changeText(entry, 60) || entryName(entry)}</b>
      ) : (
        <span>{entry.key === null ? entryName(entry) : 'other'}</span>
      )}
    </div>
  );
}
