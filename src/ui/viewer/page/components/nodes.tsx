// The Nodes tab: a table of the nodes, the commands that break, add and remove them, and what they believe
// about each other.

import { countEach } from '../../../../foundation/arrays.ts';
import type { ClusterState, ObservedNode } from '../../../../timeline/cluster-state.ts';
import { describeHoldings, isDown, standingOf, visible } from '../descriptions.ts';
import { useEffect, useRef, useState } from '../preact.ts';
import { hasPartitions } from '../state/shown-group.ts';
import type { State } from '../state/shown-state.ts';
import { CommandRow, type RunCommand } from './commands.tsx';
import { PublishedStates } from './details.tsx';

interface NodesProps {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly run: RunCommand | null;
}

export function NodesPanel({ state, clusterState, run: given }: NodesProps) {
  const { opening, isEtcd, isForeign, nodes } = clusterState;
  const run = opening?.etcd === 'attached' ? null : given;
  const node = nodes.get(state.selected ?? '');
  const isAnyUp = [...nodes.values()].some((each) => !isDown(each));
  return (
    <>
      <NodeTable state={state} clusterState={clusterState} />
      {node === undefined ? (
        <p class="hint">{`Select a node to see ${run === null ? 'more' : 'its commands'}.`}</p>
      ) : (
        <NodeFacts {...{ state, node, clusterState, run }} />
      )}
      {run !== null && !isForeign && isAnyUp && (
        <>
          <h3>Cluster</h3>
          {state.hasPlacement && <JoinForm clusterState={clusterState} run={run} />}
          <CommandRow
            label="Stop all"
            words={['down']}
            run={run}
            question="Stop all nodes? Their data is kept."
          />
        </>
      )}
      <PublishedStates clusterState={clusterState} />
      {!isForeign && !isEtcd && nodes.size > 1 && (
        <>
          <h3>Who believes what</h3>
          <Beliefs clusterState={clusterState} selected={state.selected} />
          <p class="legend">✓ alive · ? may have failed · ✕ dead · – has left</p>
        </>
      )}
    </>
  );
}

/** Returns none if any replicas are unknown, as in a stopped cluster, because counts would be too low. */
function locatedPartitions({ partitions }: ClusterState) {
  const all = [...partitions.values()];
  return all.every(({ voters }) => voters.length > 0) ? all : [];
}

type Cell = string | number | null | undefined;

/** A node's cells by their headings. Undefined: this kind of cluster or run has no such column. */
function cellsOf(node: ObservedNode, clusterState: ClusterState): Readonly<Record<string, Cell>> {
  const member = clusterState.members.get(node.name);
  const partitions = locatedPartitions(clusterState);
  const { words, leads } = standingOf(node, clusterState);
  const counts = { Keys: member?.keys, Lag: member?.lag };
  if (partitions.length === 0) {
    const role = node.condition === 'up' && words !== '' ? words : undefined;
    return {
      State: node.condition,
      Role: role,
      Leads: hasPartitions(clusterState) ? leads : undefined,
      ...counts,
    };
  }
  return {
    State: node.condition,
    Zone: member?.labels.zone,
    Replicas: partitions.filter(({ voters }) => voters.includes(node.name)).length,
    Leads: partitions.filter(({ leader }) => leader === node.name).length,
    ...counts,
  };
}

const numberFormat = new Intl.NumberFormat('en');

function NodeTable({ state, clusterState }: Omit<NodesProps, 'run'>) {
  const rows = clusterState.nodesByZone.map((node) => ({
    ...node,
    cells: cellsOf(node, clusterState),
  }));
  const headings = Object.keys(rows[0]?.cells ?? {}).filter((heading) =>
    rows.some(({ cells }) => cells[heading] !== undefined),
  );
  const classOf = (heading: string) =>
    ['State', 'Role', 'Zone'].includes(heading) ? '' : 'number';
  const textOf = (cell: Cell) =>
    typeof cell === 'number' ? numberFormat.format(cell) : visible(cell ?? '–');
  const frame = useRef<HTMLDivElement>(null);
  useEffect(() => {
    frame.current?.querySelector('[aria-pressed="true"]')?.scrollIntoView({ block: 'nearest' });
  }, [state.selected]);
  return (
    <div class="node-table" ref={frame}>
      <table class="list" aria-label="All nodes">
        <thead>
          <tr>
            <th scope="col">Node</th>
            {headings.map((heading) => (
              <th key={heading} scope="col" class={classOf(heading)}>
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ name, condition, cells }) => (
            <tr
              key={name}
              class={condition === 'up' ? '' : 'faulty'}
              onClick={() => state.toggleNode(name)}
            >
              <th scope="row">
                <button type="button" aria-pressed={name === state.selected}>
                  {name}
                </button>
              </th>
              {headings.map((heading) => (
                <td key={heading} class={classOf(heading)}>
                  {textOf(cells[heading])}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** In a cluster with zones, it suggests the zone with the fewest nodes. */
function JoinForm({ clusterState, run }: Omit<NodesProps, 'state'>) {
  const zones = countEach(
    [...clusterState.members.values()].flatMap(({ labels }) => labels.zone ?? []),
  );
  const [smallest] = [...zones].sort((a, b) => a[1] - b[1]);
  const [typed, setTyped] = useState<string | null>(null);
  const zone = typed ?? smallest?.[0] ?? '';
  const flags = zone.trim() === '' ? [] : ['--label', `zone=${zone.trim()}`];
  return (
    <>
      {zones.size > 0 && (
        <label class="field">
          <span>Zone</span>
          <input value={zone} onInput={({ currentTarget }) => setTyped(currentTarget.value)} />
        </label>
      )}
      <CommandRow label="Add node" words={['join', ...flags]} run={run} />
    </>
  );
}

function NodeFacts({
  state,
  node,
  clusterState,
  run,
}: NodesProps & { readonly node: ObservedNode }) {
  const { name, replicas } = node;
  const { isPbft, isForeign, words: names } = clusterState;
  const partitions = locatedPartitions(clusterState);
  const { words, term } = standingOf(node, clusterState);
  const member = clusterState.members.get(name);
  const hasRole = !isDown(node) && !isForeign;
  const facts = [
    [
      hasPartitions(clusterState) ? 'Control group' : 'Role',
      hasRole && (term === null ? 'no replica' : `${words}, ${names.term} ${term}`),
    ],
    [
      `${isPbft ? 'Primary' : 'Leader'} that it knows`,
      hasRole && (replicas.get(0)?.leader ?? 'none'),
    ],
    ['Address', member?.address],
    [
      'Labels',
      Object.entries(member?.labels ?? {})
        .map((label) => visible(label.join('=')))
        .join(', '),
    ],
  ] as const;
  const commands = [...faultCommands(node), ...(state.hasPlacement ? memberCommands(node) : [])];
  return (
    <>
      <h3>{name}</h3>
      {partitions.length > 0 && <p class="holdings">{describeHoldings(name, partitions)}</p>}
      {/* Keyed by position, so that the focus stays in place when Kill becomes Start. */}
      {commands.map(([label, ...command], at) => (
        <CommandRow key={at} label={label} words={command} run={run} />
      ))}
      <dl>
        {facts
          .filter(([, text]) => text)
          .map(([label, text]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{text}</dd>
            </div>
          ))}
      </dl>
    </>
  );
}

type Offer = readonly [label: string, ...words: string[]];

function faultCommands(node: ObservedNode): readonly Offer[] {
  const { name, condition } = node;
  if (isDown(node)) return [['Start', 'start', name]];
  const kill = ['Kill', 'kill', name] as const;
  if (condition === 'paused') return [kill, ['Resume', 'resume', name]];
  return [
    kill,
    ['Pause', 'pause', name],
    ['Isolate', 'isolate', name],
    ['Slow', 'slow', name, '200ms'],
  ];
}

function memberCommands(node: ObservedNode): readonly Offer[] {
  const { name } = node;
  if (!isDown(node)) return [['Remove', 'leave', name]];
  return [
    ['Replace', 'replace', name],
    ['Remove', 'leave', name, '--force'],
  ];
}

const signs = { alive: '✓', suspect: '?', dead: '✕', left: '–', unknown: '·' } as const;

function Beliefs(props: { readonly clusterState: ClusterState; readonly selected: string | null }) {
  const { clusterState, selected } = props;
  const nodes = clusterState.nodesByZone;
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
                const belief = beliefOf(node, peer);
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
function beliefOf(node: ObservedNode, peer: string): keyof typeof signs | null {
  if (node.name === peer || isDown(node)) return null;
  return node.beliefs.get(peer) ?? 'alive';
}

function titleOf(name: string, peer: string, belief: string | null): string {
  return belief === null ? '' : `${name} about ${peer}: ${belief}`;
}
