// The top of the page: the name of the cluster or run, its state in one sentence, the verdict with its
// evidence, and the choice of the view.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import type { VerdictEvent } from '../../../../timeline/event.ts';
import { summaryOf, visible } from '../descriptions.ts';
import type { State, View } from '../state/shown-state.ts';

const views: readonly (readonly [View, string])[] = [
  ['cluster', 'Cluster'],
  ['sequence', 'Sequence'],
];

export function Header(props: { readonly state: State; readonly clusterState: ClusterState }) {
  const { state, clusterState } = props;
  const source = state.eventStore.latest.opening?.source ?? '';
  return (
    <header>
      <div class="title">
        <h1>{visible(state.title)}</h1>
        {clusterState.isPbft && <span class="source">PBFT</span>}
        {source !== '' && source !== 'live' && <span class="source">{source}</span>}
        <p class="summary">{summaryOf(clusterState)}</p>
        <p class={`connection ${state.connection}`} role="status">
          {connectionWords[state.connection]}
        </p>
        {state.hasNodes && (
          <fieldset class="views" aria-label="View">
            {views.map(([view, name]) => (
              <button
                key={view}
                type="button"
                title={`Show the ${view === 'cluster' ? view : 'sequence diagram'} (V)`}
                aria-pressed={state.view === view}
                onClick={() => state.show(view)}
              >
                {name}
              </button>
            ))}
          </fieldset>
        )}
        {state.isLive && (
          <button
            type="button"
            class="live"
            aria-pressed={state.playhead.isFollowing}
            title="Show what happens now (L)"
            onClick={() => state.playhead.follow()}
          >
            Live
          </button>
        )}
      </div>
      {state.verdict !== null && <Verdict {...state.verdict} />}
    </header>
  );
}

function Verdict({ verdict, why, evidence }: VerdictEvent) {
  return (
    <section class={`verdict ${verdict}`} aria-label="Verdict">
      <strong>{verdict.toUpperCase()}</strong>
      <div>
        {why !== '' && <h2 title={why}>{visible(why.replaceAll(/\s*\n\s*/g, ' '))}</h2>}
        <ul>
          {evidence.map((line) => (
            <li key={line}>{visible(line)}</li>
          ))}
        </ul>
      </div>
    </section>
  );
}

const connectionWords: Readonly<Record<State['connection'], string>> = {
  connecting: 'Connecting…',
  open: '',
  complete: '',
  lost: 'The server of this page has ended. Trying again…',
  refused: 'This address is no longer valid. Open the one that dsys printed last.',
};
