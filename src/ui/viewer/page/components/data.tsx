// The Data view: the way from a key to its replicas, the hash ring, and which node holds which partition.
//
//   key ─► hash ─► partition ─► position on the ring ─► replicas
//
// The page computes the first steps itself. The replicas are those that the nodes report, because they also
// depend on copysets, zones, load and earlier changes of the members.

import { byNumber, type NodeId } from '../../../../core/model/ids.ts';
import { partitionName, Ring, type RingMember } from '../../../../core/placement/ring.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { describeMoves } from '../../../../timeline/placement.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import type { PartitionEvent } from '../../../../timeline/status-events.ts';
import { describeReplicas } from '../descriptions.ts';
import { useMemo, useState } from '../preact.ts';
import { hashText, partitionOfKey } from '../state/key-partition.ts';
import type { State } from '../state/shown-state.ts';
import { HashRing, positionOf } from './hash-ring.tsx';
import { HotPartitions } from './hot-partitions.tsx';
import { ReplicaGrid } from './replica-grid.tsx';
import { shownKey } from './replicas.tsx';

interface DataProps {
  readonly state: State;
  readonly clusterState: ClusterState;
}

export function Data({ state, clusterState }: DataProps) {
  const partitions = [...clusterState.partitions.values()];
  const members = ringMembers(clusterState);
  // A partition that the user has picked is shown until the key changes.
  const [pick, setPick] = useState<{ readonly id: number; readonly key: string } | null>(null);
  if (pick !== null && pick.key !== state.key) setPick(null);
  const key = pick === null ? shownKey(state) : '';
  const id = key === '' ? pick?.id : partitionOfKey(key, partitions.length);
  const current = partitions.find((each) => each.id === id) ?? null;
  // The latest time would not do, because the events of one status can arrive in several batches.
  const times = partitions.map(({ t }) => t).join();
  const nodes = JSON.stringify([
    members,
    clusterState.sortedNodes.map(({ condition }) => condition),
  ]);
  const onPick = (picked: number): void => setPick({ id: picked, key: state.key });
  // The page is drawn in every frame, but the placement changes at most once a second.
  const content = useMemo(() => {
    const ring = Ring.of(members, hashText);
    const shared = { clusterState, partitions, current, selected: state.selected, onPick };
    const moves = describeMoves(partitions);
    return (
      <>
        <KeyRoute {...{ state, clusterState, ring, current }} keyText={key} />
        <div class="placement">
          {moves !== null && <p class="moves" aria-live="polite">{`Latest change: ${moves}.`}</p>}
          <HashRing {...shared} ring={ring} keyText={key} />
          <ReplicaGrid {...shared} members={members} onSelect={(node) => state.toggleNode(node)} />
        </div>
      </>
    );
  }, [times, nodes, id, key, state.key, state.selected]);
  const goToEnd = () => (state.isLive ? state.playhead.follow() : state.seek(state.range.end));
  return (
    <section class="data" aria-label="Data">
      {partitions.length > 0 ? (
        content
      ) : (
        <p class="empty">
          The placement was not recorded at this moment.{' '}
          <button type="button" onClick={goToEnd}>
            Show the latest
          </button>
        </p>
      )}
      <HotPartitions clusterState={clusterState} current={id} onPick={onPick} />
    </section>
  );
}

/** In the order of `nodesByZone`. A joining node may hold replicas before it is listed as a member. */
function ringMembers({ members, partitions }: ClusterState): readonly RingMember[] {
  const holders = [...partitions.values()].flatMap(({ voters, nonVoters }) => [
    ...voters,
    ...nonVoters,
  ]);
  const all = [...new Set([...members.keys(), ...holders])]
    .sort(byNumber)
    .map((node) => ({ node: node as NodeId, zone: members.get(node)?.labels.zone ?? '' }));
  return [...Map.groupBy(all, ({ zone }) => zone).values()].flat();
}

function KeyRoute(
  props: DataProps & {
    readonly ring: Ring;
    readonly keyText: string;
    readonly current: PartitionEvent | null;
  },
) {
  const { state, clusterState, ring, keyText, current } = props;
  const hasKey = keyText !== '';
  const stepsTo = (partition: PartitionEvent) => {
    const { id } = partition;
    const [next] = ring.preferenceList(partitionName(id));
    return [
      ...(hasKey ? [['hash', hashText(keyText)]] : []),
      [hasKey ? `mod ${clusterState.partitions.size}, plus 1` : 'selected', `partition ${id}`],
      ['on the ring', `${(360 * positionOf(id)).toFixed(1)}°, before ${next}`],
      ['replicas', describeReplicas(partition, clusterState).join(', ') || 'unknown'],
    ];
  };
  return (
    <div class="route">
      <label>
        <small>Find a key</small>
        <input
          value={state.key}
          placeholder={shortText(keyText, 40)}
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => {
            state.key = currentTarget.value;
          }}
        />
      </label>
      {current === null && (
        <p class="hint">Type any key to see where it is stored, or select a partition.</p>
      )}
      {current !== null &&
        stepsTo(current).map(([label, text]) => (
          <p key={label} class="hop">
            <small>{label}</small> {text}
          </p>
        ))}
    </div>
  );
}
