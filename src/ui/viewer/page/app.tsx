// The whole page. `frame` changes while something moves; everything that is expensive depends on less.

import type { ClusterState } from '../../../database/timeline/cluster-state.ts';
import type { PageFacts } from '../packed-events.ts';
import { Cluster, type ClusterProps } from './cluster.tsx';
import { type Result, ResultLine, type Run } from './commands.tsx';
import { summaryOf, timeText } from './descriptions.ts';
import { KeysPanel } from './keys.tsx';
import { LessonPanel, type Reply } from './lesson.tsx';
import { EventsPanel, FaultsPanel, NodesPanel } from './panels.tsx';
import { useMemo } from './preact.ts';
import { Replicas } from './replicas.tsx';
import type { Range, State, Tab } from './shown-state.ts';
import { ChartReadings, PlayButtons, Slider, Tracks } from './timeline.tsx';
import { Violation } from './violation.tsx';

interface AppProps {
  readonly state: State;
  readonly facts: PageFacts;
  readonly cluster: Omit<ClusterProps, 'selected' | 'onSelect'>;
  /** Changes a few times a second. */
  readonly slow: { readonly version: number; readonly window: Range };
  readonly run: Run | null;
  readonly reply: Reply | null;
  readonly result: Result | null;
}

export function App(props: AppProps) {
  const { state, cluster, run } = props;
  const { selected, violations } = state;
  const { opening, words, isPbft, isForeign, elected } = state.eventStore.latest;
  const onSelect = (name: string): void => {
    state.selected = selected === name ? null : name;
    if (state.selected === null) return;
    state.tab = state.hasMessages ? 'messages' : 'nodes';
    showPanel();
  };
  // Histories of other databases have operations only.
  const hasNodes = state.connection !== 'complete' || state.eventStore.latest.nodes.size > 0;
  const layouts = [violations.length > 0 && 'with-violation', state.story !== null && 'with-story'];
  return (
    <>
      <Header state={state} clusterState={cluster.clusterState} />
      <main class={layouts.filter(Boolean).join(' ')}>
        {violations.length > 0 && <Violations {...props} />}
        <section class="cluster" hidden={!hasNodes} aria-label="Cluster">
          <div class="picture">
            <Cluster {...cluster} selected={selected} onSelect={onSelect} />
            {opening === null && <p class="empty">Waiting for the first events…</p>}
          </div>
          <ul class="legend">
            {(!isForeign || elected.size > 0) && <li class="leader">{words.leader}</li>}
            <li>{isForeign ? 'node' : words.follower}</li>
            {!isPbft && !isForeign && <li class="ring">partitions it leads</li>}
            <li class="message">message</li>
            {selected === null && (
              <li class="tip">
                {run === null ? 'Select a node to see more' : 'Select a node to break it'}
              </li>
            )}
          </ul>
          <Replicas state={state} clusterState={cluster.clusterState} />
        </section>
        <Panel {...props} />
        <Timeline {...props} />
      </main>
    </>
  );
}

/** On a narrow screen, commands and their results are below the picture. */
export function showPanel(): void {
  document.querySelector('.panel')?.scrollIntoView({ block: 'nearest' });
}

/** The others are in the list of events. */
const violationsMax = 5;

function Violations({ state, slow }: AppProps) {
  const { opening } = state.eventStore.latest;
  const onSeek = (t: number): void => state.seek(t);
  return useMemo(
    () => (
      <div class="violations">
        {state.violations.slice(0, violationsMax).map((violation) => {
          const shown = { violation, operations: state.operationsOf(violation), opening, onSeek };
          return <Violation key={violation.text} {...shown} />;
        })}
      </div>
    ),
    [slow.version],
  );
}

/** Those that have something to show. */
function tabsOf({ story, hasMessages, eventStore }: State): readonly (readonly [Tab, string])[] {
  const tabs: readonly (readonly [Tab, string] | false)[] = [
    story !== null && ['story', story === 'lesson' ? 'Lesson' : 'Scenario'],
    ['events', 'Events'],
    hasMessages ? ['messages', 'Messages'] : ['nodes', 'Nodes'],
    !eventStore.latest.isForeign && ['keys', 'Keys'],
    ['faults', 'Faults'],
  ];
  return tabs.filter((tab) => tab !== false);
}

function Panel(props: AppProps) {
  const { state, result, run } = props;
  const tabs = tabsOf(state);
  const hasResult = result !== null || (run !== null && state.tab !== 'story');
  const move = (event: KeyboardEvent): void => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (step === undefined) return;
    event.preventDefault();
    const at = tabs.findIndex(([id]) => id === state.tab);
    state.tab = tabs[(at + step + tabs.length) % tabs.length]?.[0] ?? 'events';
    document.getElementById(`tab-${state.tab}`)?.focus();
  };
  return (
    <section class="panel" aria-label="Details">
      <div role="tablist" aria-label="Details" onKeyDown={move}>
        {tabs.map(([id, name]) => (
          <button
            key={id}
            id={`tab-${id}`}
            type="button"
            role="tab"
            aria-selected={state.tab === id}
            aria-controls="panel"
            tabIndex={state.tab === id ? 0 : -1}
            onClick={({ currentTarget, detail }) => {
              state.tab = id;
              // After a click with the mouse, the arrow keys still move through the time.
              if (detail > 0) currentTarget.blur();
            }}
          >
            {name}
          </button>
        ))}
      </div>
      <div
        class="content"
        key={state.tab}
        id="panel"
        role="tabpanel"
        aria-labelledby={`tab-${state.tab}`}
      >
        <PanelContent {...props} />
      </div>
      {hasResult && <ResultLine result={result} />}
    </section>
  );
}

function PanelContent({ state, cluster, run, reply, slow }: AppProps) {
  const { tab, playhead, selected, lines } = state;
  const { clusterState } = cluster;
  const onSeek = (t: number): void => state.seek(t);
  // The line before this moment is the current one; it changes rarely.
  const current = lines.findLast((line) => line.t <= playhead.t)?.t ?? 0;
  const events = useMemo(
    () => <EventsPanel lines={lines} opening={clusterState.opening} t={current} onSeek={onSeek} />,
    [slow.version, current, lines.length],
  );
  if (tab === 'events') return events;
  if (tab === 'messages')
    return (
      <EventsPanel
        lines={state.messages}
        opening={clusterState.opening}
        t={playhead.t}
        onSeek={onSeek}
      />
    );
  if (tab === 'story') {
    const { told } = state;
    const hasMore = told.length < state.passages.length;
    return <LessonPanel passages={told} reply={hasMore ? null : reply} hasMore={hasMore} />;
  }
  if (tab === 'nodes')
    return <NodesPanel clusterState={clusterState} selected={selected} run={run} />;
  if (tab === 'faults') return <FaultsPanel clusterState={clusterState} run={run} />;
  return <KeysPanel state={state} clusterState={clusterState} run={run} />;
}

function Timeline({ state, slow }: AppProps) {
  const { eventStore, rates, bands, playhead } = state;
  const { opening } = eventStore.latest;
  const { window } = slow;
  const series = useMemo(() => rates.series(), [slow.version]);
  const tracks = useMemo(
    () => <Tracks window={window} bands={bands.all} series={series} />,
    [slow],
  );
  const share = (playhead.t - window.start) / Math.max(1, window.end - window.start);
  const seekTo = (event: PointerEvent): void => {
    const box = (event.currentTarget as HTMLElement).getBoundingClientRect();
    const at = (event.clientX - box.left) / box.width;
    if (event.buttons === 1) state.seek(window.start + at * (window.end - window.start));
  };
  return (
    <section class="timeline" aria-label="Timeline">
      <ChartReadings series={series} t={playhead.t} />
      <div class="tracks" onPointerDown={seekTo} onPointerMove={seekTo}>
        {tracks}
        <div class="playhead" style={{ left: `${100 * Math.min(1, Math.max(0, share))}%` }} />
      </div>
      <div class="time">
        <PlayButtons state={state} />
        <output class="now">{timeText(playhead.t, opening)}</output>
      </div>
      <div class="slider">
        <Slider state={state} window={window} />
        <span>{timeText(window.start, opening, 0)}</span>
        <span>{timeText(window.end, opening, 0)}</span>
      </div>
      {eventStore.thinUntil !== null && (
        <p class="hint">
          Messages and operations before {timeText(eventStore.thinUntil, opening, 0)} were dropped.
        </p>
      )}
    </section>
  );
}

/** The name of the cluster, its state in one sentence, and whether the page is connected. */
function Header({
  state,
  clusterState,
}: {
  readonly state: State;
  readonly clusterState: ClusterState;
}) {
  const { opening } = state.eventStore.latest;
  const source = opening?.source ?? '';
  return (
    <header>
      <h1>{state.title}</h1>
      {clusterState.isPbft && <span class="source">PBFT</span>}
      {source !== '' && source !== 'live' && <span class="source">{source}</span>}
      <p class="summary">{summaryOf(clusterState)}</p>
      <p class={`connection ${state.connection}`} role="status">
        {connectionWords[state.connection]}
      </p>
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
    </header>
  );
}

const connectionWords: Readonly<Record<State['connection'], string>> = {
  connecting: 'Connecting…',
  open: '',
  complete: '',
  lost: 'The server of this page has ended. Trying again…',
  refused: 'This address is no longer valid. Open the one that dsys has printed last.',
};
