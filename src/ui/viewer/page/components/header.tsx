// The top of the page: the name of the cluster or run, its health and what to do about it, the verdict with
// its evidence, and the choice of the view.

import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import type { VerdictEvent } from '../../../../timeline/event.ts';
import { summaryOf, visible } from '../descriptions.ts';
import type { State, View } from '../state/shown-state.ts';
import type { RunCommand } from './commands.tsx';
import { HealthLine, PastNotice, Remedies } from './health.tsx';

const views: readonly (readonly [View, name: string, title: string])[] = [
  ['cluster', 'Cluster', 'Show the nodes and their messages (V)'],
  ['data', 'Data', 'Show where the data is (D)'],
  ['sequence', 'Sequence', 'Show the sequence diagram (V)'],
];

export function Header(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly run: RunCommand | null;
}) {
  const { state, clusterState, run } = props;
  const { health } = clusterState;
  const source = state.eventStore.latest.opening?.source ?? '';
  const summary = <p class="summary">{summaryOf(clusterState)}</p>;
  // In a lesson, the steps could give the solution away.
  const hasRemedies = run !== null && state.story !== 'lesson';
  return (
    <header>
      <div class="title">
        <h1>{visible(state.title)}</h1>
        {clusterState.isPbft && <span class="source">PBFT</span>}
        {clusterState.isEtcd && <span class="source">etcd</span>}
        {source !== '' && source !== 'live' && <span class="source">{source}</span>}
        {state.hasHealth ? <HealthLine state={state} health={health} /> : summary}
        <p class={`connection ${state.connection}`} role="status">
          {describeConnection(state)}
        </p>
        {state.hasNodes && (
          <fieldset class="views" aria-label="View">
            {views
              .filter(([view]) => view !== 'data' || state.hasPlacement)
              .map(([view, name, title]) => (
                <button
                  key={view}
                  type="button"
                  title={title}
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
            aria-pressed={state.isPresent}
            title="Show what happens now (L)"
            onClick={() => state.playhead.follow()}
          >
            Live
          </button>
        )}
      </div>
      {state.hasHealth && (
        <div class="status">
          {state.isPast && <PastNotice state={state} />}
          {hasRemedies && <Remedies steps={health?.steps ?? []} run={run} />}
          {summary}
        </div>
      )}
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

function describeConnection(state: State): string {
  const { connection, isLive, isRemoved, story, passages } = state;
  // A lesson removes its cluster when it ends.
  if (story === 'lesson' && isLive && (isRemoved || connection === 'lost')) {
    const isSolved = passages.some(({ passage }) => passage.kind === 'checked' && passage.isSolved);
    if (!isSolved)
      return 'This lesson has ended early. Its terminal says why, and dsys learn starts it again.';
    return connectionWords[connection];
  }
  if (isRemoved) return 'This cluster was removed. To see a new one, run dsys ui again.';
  if (isLive && connection === 'complete')
    return 'dsys has stopped watching. The last event says why.';
  return connectionWords[connection];
}

const connectionWords: Readonly<Record<State['connection'], string>> = {
  connecting: 'Connecting…',
  open: '',
  complete: '',
  silent: 'The server of this page does not respond. Is it suspended?',
  lost: 'The server of this page has ended. Trying again…',
  refused: 'This address is no longer valid. Open the one that dsys printed last.',
};
