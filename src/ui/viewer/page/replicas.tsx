// What each replica holds of the selected key.

import type { ClusterState } from '../../../database/timeline/cluster-state.ts';
import type { State } from './shown-state.ts';

export function Replicas(props: { readonly state: State; readonly clusterState: ClusterState }) {
  return props.state.replicas.isEmpty ? null : <div class="replicas" />;
}
