// Which node holds which partition: a row for each node, a column for each partition, and a mark for each
// replica. The columns are radio buttons, so that the arrow keys move through them.

import type { RingMember } from '../../../../core/placement/ring.ts';
import { count } from '../../../../foundation/phrases.ts';
import { copysetsOf, dependsOn } from '../../../../timeline/placement.ts';
import type { PartitionEvent } from '../../../../timeline/status-events.ts';
import { describeReplicas, visible } from '../descriptions.ts';
import { useEffect, useRef, useState } from '../preact.ts';
import { type PlacementProps, StateIcon } from './hash-ring.tsx';

interface GridProps extends PlacementProps {
  /** In the order of the rows. */
  readonly members: readonly RingMember[];
  readonly onSelect: (node: string) => void;
}

const markNames = {
  leading: 'leader',
  following: 'follower',
  unusable: 'cannot replicate',
  'non-voting': 'not voting',
  vacated: 'was here',
} as const;

/** Every so many columns have their partition's number below them. */
const numberedEvery = 8;

export function ReplicaGrid(props: GridProps) {
  const { partitions, members, selected, current } = props;
  const [isGrouped, setGrouped] = useState(false);
  const scroller = useRef<HTMLDivElement>(null);
  useEffect(() => scrollToCurrent(scroller.current), [current?.id, isGrouped]);
  const copysets = copysetsOf(partitions);
  if (partitions.every(({ voters }) => voters.length === 0))
    return <p class="empty">No node responds, so the replicas are unknown.</p>;
  return (
    <figure class="replica-grid">
      <figcaption>
        <h2>Replicas of each partition</h2>
        <label
          class="hint"
          hidden={copysets.length === 1 && !isGrouped}
          title="A copyset is a set of nodes that hold all replicas of a partition"
        >
          <input type="checkbox" checked={isGrouped} onChange={() => setGrouped(!isGrouped)} />
          {` group into ${count(copysets.length, 'copyset')}`}
        </label>
      </figcaption>
      <div class="scroller" ref={scroller} style={{ '--rows': members.length }}>
        <RowHeaders {...props} />
        <div class="columns" role="radiogroup" aria-label="Partitions">
          {(isGrouped ? copysets.flat() : partitions).map((partition) => (
            <Column
              key={partition.id}
              {...props}
              partition={partition}
              isFirst={
                isGrouped
                  ? copysets.some(([first]) => first === partition)
                  : partition.id % numberedEvery === 1
              }
              isNumbered={!isGrouped}
            />
          ))}
          {members.map(({ node, zone }, row) => (
            <div
              key={node}
              class={zone === members[row - 1]?.zone ? 'stripe' : 'stripe first'}
              data-selected={node === selected}
              style={{ '--row': row }}
            />
          ))}
        </div>
      </div>
      <Legend {...props} />
    </figure>
  );
}

/** Scrolls the grid only, not the page. */
function scrollToCurrent(scroller: HTMLElement | null): void {
  const column = scroller?.querySelector('input:checked')?.parentElement;
  if (scroller && column) scroller.scrollLeft = column.offsetLeft - scroller.clientWidth / 3;
}

function Legend({ partitions, selected }: GridProps) {
  const kinds = new Set<string>(
    partitions.flatMap((each) => marksOf(each).map(({ kind }) => kind)),
  );
  return (
    <ul class="legend">
      {Object.entries(markNames)
        .filter(([kind]) => kinds.has(kind))
        .map(([kind, name]) => (
          <li key={kind}>
            <i class={kind} /> {name}
          </li>
        ))}
      {selected !== null && partitions.some((each) => dependsOn(each, selected)) && (
        <li>
          <i class="at-risk" /> {`unavailable without ${selected}`}
        </li>
      )}
    </ul>
  );
}

function RowHeaders({ members, selected, clusterState, onSelect }: GridProps) {
  return (
    <div class="holders">
      {[...Map.groupBy(members, ({ zone }) => zone)].flatMap(([zone, nodes]) => [
        <span
          key={`zone ${zone}`}
          title={visible(zone)}
          style={{ gridRow: `span ${nodes.length}` }}
        >
          {zone !== '' && `zone ${visible(zone)}`}
        </span>,
        ...nodes.map(({ node }) => {
          const condition = clusterState.nodes.get(node)?.condition ?? 'up';
          return (
            <button
              key={node}
              type="button"
              class={condition === 'up' ? '' : 'faulty'}
              title={`${node}: ${condition}`}
              aria-pressed={node === selected}
              onClick={() => onSelect(node)}
            >
              {node}
            </button>
          );
        }),
      ])}
    </div>
  );
}

/** `isFirst`: it begins a copyset, or a run of numbers. */
function Column(
  props: GridProps & {
    readonly partition: PartitionEvent;
    readonly isFirst: boolean;
    readonly isNumbered: boolean;
  },
) {
  const { partition, members, current, selected, isFirst, isNumbered, onPick } = props;
  const { id, state, moves } = partition;
  const text = `Partition ${id}, ${state}: ${describeReplicas(partition, props.clusterState).join(', ')}`;
  const isAtRisk = selected !== null && dependsOn(partition, selected);
  const rowOf = (name: string | null) => members.findIndex(({ node }) => node === name);
  return (
    <label
      class={`partition ${state} ${isFirst ? 'first' : ''} ${isAtRisk ? 'at-risk' : ''}`}
      title={text}
    >
      <input
        type="radio"
        name="partition"
        value={id}
        aria-label={text}
        checked={id === current?.id}
        onChange={() => onPick(id)}
      />
      <StateIcon state={state} />
      {marksOf(partition)
        .filter(({ node }) => rowOf(node) >= 0)
        .map(({ node, kind }) => {
          const move = kind === 'non-voting' ? undefined : moves.find(({ to }) => to === node);
          const style = { '--row': rowOf(node), '--from': rowOf(move?.from ?? null) };
          return <i key={node} class={move ? `${kind} moved` : kind} style={style} />;
        })}
      {isFirst && isNumbered && <small>{id}</small>}
    </label>
  );
}

interface Mark {
  readonly node: string;
  readonly kind: keyof typeof markNames;
}

function marksOf({ leader, voters, usable, nonVoters, moves }: PartitionEvent): readonly Mark[] {
  const kindOf = (node: string): Mark['kind'] => {
    if (usable.includes(node)) return node === leader ? 'leading' : 'following';
    if (voters.includes(node)) return 'unusable';
    return nonVoters.includes(node) ? 'non-voting' : 'vacated';
  };
  const nodes = new Set([...voters, ...nonVoters, ...moves.flatMap(({ from }) => from ?? [])]);
  return [...nodes].map((node) => ({ node, kind: kindOf(node) }));
}
