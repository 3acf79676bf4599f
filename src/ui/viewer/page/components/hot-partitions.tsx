// The partitions with the most requests, in the Data view. Each is a button that selects its partition.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { describeLoad, formatRate, formatShare, hotPartitions } from '../../../../timeline/load.ts';

export function HotPartitions(props: {
  readonly clusterState: ClusterState;
  readonly current: number | undefined;
  readonly onPick: (id: number) => void;
}) {
  const { clusterState, current, onPick } = props;
  if (clusterState.load === null) return null;
  return (
    <section class="hot" aria-label="Hottest partitions">
      <p>
        <b>Hottest partitions</b> <small>{describeLoad(clusterState.load)}</small>
      </p>
      <ol>
        {/* Keyed by partition, so that the focus follows it when the order changes. */}
        {hotPartitions(clusterState).map(({ id, leader, reads, writes, share }) => (
          <li key={id}>
            <button
              type="button"
              aria-pressed={id === current}
              style={{ '--share': formatShare(share) }}
              onClick={() => onPick(id)}
            >
              <b>{`Partition ${id}`}</b>
              <small>{leader === null ? 'no leader' : `leader ${leader}`}</small>
              <span>{formatShare(share)}</span>
              <small>{`${formatRate(reads)} reads/s, ${formatRate(writes)} writes/s`}</small>
            </button>
          </li>
        ))}
      </ol>
    </section>
  );
}
