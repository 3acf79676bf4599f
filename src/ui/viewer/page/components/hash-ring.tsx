// The hash ring: every partition at the position of its hash, with a shape for its state. The selected node's
// virtual nodes are marked on the ring, and the replicas of the current partition are named inside it.

import { partitionName, type Ring } from '../../../../core/placement/ring.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import {
  type PartitionEvent,
  type PartitionState,
  partitionStates,
} from '../../../../timeline/status-events.ts';
import { describeReplicas } from '../descriptions.ts';
import { hashText } from '../state/key-partition.ts';

export interface PlacementProps {
  readonly clusterState: ClusterState;
  readonly partitions: readonly PartitionEvent[];
  /** The partition of the key, or the one that the user has picked. */
  readonly current: PartitionEvent | null;
  /** The selected node. */
  readonly selected: string | null;
  readonly onPick: (id: number) => void;
}

const hashes = 2 ** 32;
const ringRadius = 106;
/** The room for the partitions outside the ring. */
const bandWidth = 38;
const namedReplicasMax = 5;

/** Each fits into a square from -1 to 1. */
const shapes: Readonly<Record<PartitionState, string>> = {
  healthy: 'M-.75 0a.75 .75 0 1 0 1.5 0a.75 .75 0 1 0 -1.5 0',
  moving: 'M0 -1L1 0L0 1L-1 0Z',
  'under-replicated': 'M0 -.9L1 .8H-1Z',
  unavailable: 'M-.6 -1L0 -.4L.6 -1L1 -.6L.4 0L1 .6L.6 1L0 .4L-.6 1L-1 .6L-.4 0L-1 -.6Z',
};

export function StateIcon({ state }: { readonly state: PartitionState }) {
  return (
    <svg class={`icon ${state}`} viewBox="-1 -1 2 2" aria-hidden="true">
      <path d={shapes[state]} />
    </svg>
  );
}

/** The share of a clockwise turn from the top. */
export function positionOf(partition: number): number {
  return hashText(partitionName(partition)) / hashes;
}

export function HashRing(
  props: PlacementProps & { readonly ring: Ring; readonly keyText: string },
) {
  const { partitions, current, selected, ring, onPick } = props;
  const { size, radii } = stackMarks(partitions);
  const points = ring.pointsOf(selected ?? '');
  const isElsewhere = (voters: readonly string[]) =>
    points.length > 0 && !voters.includes(selected ?? '');
  return (
    <figure class="hash-ring">
      <figcaption>
        <h2>Hash ring</h2>
        <span class="hint">
          {points.length > 0
            ? `Filled: partitions on ${selected}. Ticks: its ${points.length} virtual nodes.`
            : 'A partition prefers the next nodes clockwise, as copysets, zones and load allow.'}
        </span>
      </figcaption>
      <svg viewBox="-150 -150 300 300" role="img" aria-label="The partitions on the hash ring">
        <circle class="circle" r={ringRadius - 3} />
        <path
          class="points"
          d={points.map((point) => spoke(point / hashes, ringRadius - 6, ringRadius)).join('')}
        />
        <text class="origin" y={18 - ringRadius}>
          0° →
        </text>
        {current !== null && (
          <path
            class="pointer"
            d={spoke(positionOf(current.id), ringRadius - 14, radii.get(current.id) ?? 0)}
          />
        )}
        {partitions.map(({ id, state, voters }) => (
          <g
            key={id}
            class={`mark ${state} ${isElsewhere(voters) ? 'elsewhere' : ''}`}
            transform={`translate(${polar(positionOf(id), radii.get(id) ?? 0)}) scale(${0.42 * size})`}
            onPointerDown={() => onPick(id)}
          >
            <title>{`Partition ${id}: ${state}`}</title>
            <circle r={1.5} class={id === current?.id ? 'current' : ''} />
            <path d={shapes[state]} />
          </g>
        ))}
        {centerLines(props).map(([kind, text], at, { length }) => (
          <text key={at} class={kind} y={16 * (at - length / 2) + 14}>
            {shortText(text, 26)}
          </text>
        ))}
      </svg>
      <ul class="legend" aria-label="Partitions by state">
        {partitionStates.map((state) => {
          const { length } = partitions.filter((each) => each.state === state);
          return (
            <li key={state} class={length > 0 ? 'occurs' : ''}>
              <StateIcon state={state} /> {`${length} ${state}`}
            </li>
          );
        })}
      </ul>
    </figure>
  );
}

type Line = readonly [kind: string, text: string];

function centerLines({
  partitions,
  current,
  clusterState,
  keyText,
}: PlacementProps & { readonly keyText: string }): readonly Line[] {
  if (current === null) {
    const available = partitions.filter(({ state }) => state !== 'unavailable');
    return [
      ['strong', `${available.length} of ${partitions.length}`],
      ['', 'partitions are available'],
    ];
  }
  const replicas = describeReplicas(current, clusterState);
  const named = replicas.length > namedReplicasMax ? [`${replicas.length} replicas`] : replicas;
  return [
    ['strong', keyText === '' ? `partition ${current.id}` : shortText(keyText, 14)],
    [
      current.state,
      current.state === 'unavailable' && current.leader === null
        ? 'unavailable, no leader'
        : current.state,
    ],
    ...named.map((text): Line => ['', text]),
  ];
}

/**
 * Hashes are spread unevenly, so a mark that would cover another one moves outward. Returns the largest size
 * with which all marks fit, and the distance of each from the center.
 */
function stackMarks(partitions: readonly PartitionEvent[]) {
  const marks = partitions
    .map(({ id }) => ({ id, position: positionOf(id) }))
    .sort((a, b) => a.position - b.position);
  for (let size = bandWidth / 3; ; size *= 0.95) {
    const gap = size / (2 * Math.PI * (ringRadius + size));
    const levels: { readonly first: number; last: number }[] = [];
    const radii = new Map<number, number>();
    for (const { id, position } of marks) {
      const free = levels.findIndex(
        ({ first, last }) => position - last >= gap && first + 1 - position >= gap,
      );
      const level = free === -1 ? levels.length : free;
      levels[level] = { first: levels[level]?.first ?? position, last: position };
      radii.set(id, ringRadius + 2 + size * (level + 0.5));
    }
    if (levels.length * size <= bandWidth) return { size, radii };
  }
}

function polar(position: number, radius: number): string {
  const angle = 2 * Math.PI * position;
  return `${(radius * Math.sin(angle)).toFixed(1)} ${(-radius * Math.cos(angle)).toFixed(1)}`;
}

function spoke(position: number, from: number, to: number): string {
  return `M${polar(position, from)}L${polar(position, to)}`;
}
