// The panels beside the picture: what happened, what the nodes believe, and the faults, each with its
// commands.

import type { ClusterState, ObservedNode } from '../../../../timeline/cluster-state.ts';
import type { TimelineEvent, TimelineHeader } from '../../../../timeline/event.ts';
import type { EventLine } from '../../../../timeline/format-event.ts';
import { standingOf, timeText, visible } from '../descriptions.ts';
import { useEffect, useRef, useState } from '../preact.ts';
import { CommandRow, type RunCommand } from './commands.tsx';
import { PublishedStates } from './details.tsx';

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

/** What the nodes believe about each other, and the commands for the selected node. */
export function NodesPanel(props: {
  readonly clusterState: ClusterState;
  readonly selected: string | null;
  readonly run: RunCommand | null;
}) {
  const { clusterState, selected, run } = props;
  const node = selected === null ? undefined : clusterState.nodes.get(selected);
  return (
    <>
      {node === undefined ? (
        <p class="hint">Select a node in the picture to see more.</p>
      ) : (
        <NodeFacts node={node} clusterState={clusterState} run={run} />
      )}
      <PublishedStates clusterState={clusterState} />
      {!clusterState.isForeign && (
        <>
          <h3>Who believes what</h3>
          <Beliefs clusterState={clusterState} selected={selected} />
          <p class="legend">✓ alive · ? may have failed · ✕ dead · – has left</p>
        </>
      )}
    </>
  );
}

function NodeFacts(props: {
  readonly node: ObservedNode;
  readonly clusterState: ClusterState;
  readonly run: RunCommand | null;
}) {
  const { node, clusterState, run } = props;
  const { name, condition, replicas } = node;
  const { words, term, leads, isDown } = standingOf(node, clusterState);
  const control = replicas.get(0);
  const partitions = [...replicas.keys()].filter((group) => group > 0).length;
  const { isPbft, words: names } = clusterState;
  const standing = `${words}, ${names.term} ${term}`;
  const known = control?.leader ?? 'none';
  const facts = [
    ['State', condition],
    ...(isPbft
      ? [
          ['Role', standing],
          ['Primary that it knows', known],
        ]
      : [
          ['Control group', term === null ? 'no replica' : standing],
          ['Leader that it knows', known],
          ['Partitions', `leads ${leads} of the ${partitions} that it has`],
        ]),
  ].slice(0, isDown || clusterState.isForeign ? 1 : undefined);
  const verbs = isDown ? ['start'] : condition === 'paused' ? ['resume', 'kill'] : upVerbs;
  return (
    <>
      <h3>{name}</h3>
      {verbs.map((verb) => (
        <CommandRow
          key={verb}
          label={labels[verb] ?? verb}
          words={[verb, name, ...(verb === 'slow' ? ['200ms'] : [])]}
          run={run}
        />
      ))}
      <dl>
        {facts.map(([label, text]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}

const upVerbs = ['kill', 'pause', 'isolate', 'slow'];
const labels: Readonly<Record<string, string>> = {
  kill: 'Kill',
  pause: 'Pause',
  resume: 'Resume',
  start: 'Start',
  isolate: 'Isolate',
  slow: 'Slow',
};

const signs = { alive: '✓', suspect: '?', dead: '✕', left: '–', unknown: '·' } as const;

function Beliefs(props: { readonly clusterState: ClusterState; readonly selected: string | null }) {
  const { clusterState, selected } = props;
  const nodes = clusterState.sortedNodes;
  return (
    <div class="matrix">
      <table>
        <thead>
          <tr>
            <td />
            {nodes.map(({ name }) => (
              <th key={name} scope="col">
                {shortName(name)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodes.map((node) => (
            <tr key={node.name} class={node.name === selected ? 'selected' : ''}>
              <th scope="row">{node.name}</th>
              {nodes.map(({ name: peer }) => {
                const belief = beliefOf(node, peer, clusterState);
                return (
                  <td key={peer} class={belief ?? ''} title={titleOf(node.name, peer, belief)}>
                    {belief === null ? '' : signs[belief]}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function shortName(name: string): string {
  return /\d+$/.exec(name)?.[0] ?? name.slice(0, 3);
}

/** Returns what the node believes about a peer. Null if the peer is the node itself, or the node is down. */
function beliefOf(
  node: ObservedNode,
  peer: string,
  clusterState: ClusterState,
): keyof typeof signs | null {
  if (node.name === peer || standingOf(node, clusterState).isDown) return null;
  return node.beliefs.get(peer) ?? 'alive';
}

function titleOf(name: string, peer: string, belief: string | null): string {
  return belief === null ? '' : `${name} about ${peer}: ${belief}`;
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
