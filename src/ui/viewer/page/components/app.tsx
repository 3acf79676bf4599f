// The whole page. `frame` changes on every animation frame, so expensive parts depend on values that change
// less often.

import type { PageFacts } from '../../../../timeline/packed-events.ts';
import { groupCaption, timeText, unknownWords } from '../descriptions.ts';
import { timeTicks } from '../layout/ticks.ts';
import { useLayoutEffect, useMemo } from '../preact.ts';
import { bandsIn } from '../state/bands.ts';
import type { Range } from '../state/playhead.ts';
import { groupToShow, hasPartitions } from '../state/shown-group.ts';
import type { State, Tab } from '../state/shown-state.ts';
import { CausePanel } from './cause.tsx';
import { Cluster, type ClusterProps } from './cluster.tsx';
import { type Result, ResultLine, type RunCommand } from './commands.tsx';
import { Data } from './data.tsx';
import { DetailsPanel } from './details.tsx';
import { Header } from './header.tsx';
import { KeysPanel } from './keys.tsx';
import { LessonPanel, type Reply } from './lesson.tsx';
import { NodesPanel } from './nodes.tsx';
import { EventsPanel, FaultsPanel } from './panels.tsx';
import { Replicas, shownKey } from './replicas.tsx';
import { Sequence } from './sequence.tsx';
import { ChartReadings, PlayButtons, Slider, TimeAxis, Tracks } from './timeline.tsx';
import { Violation } from './violation.tsx';

interface AppProps {
  readonly state: State;
  readonly facts: PageFacts;
  readonly cluster: Omit<ClusterProps, 'group' | 'selected' | 'onSelect'>;
  /** Values that change only a few times a second, for the expensive parts of the page. */
  readonly slow: { readonly version: number; readonly window: Range };
  readonly run: RunCommand | null;
  readonly reply: Reply | null;
  readonly result: Result | null;
  readonly onDismiss: () => void;
}

export function App(props: AppProps) {
  const { state, cluster } = props;
  const { verdict, cause, view } = state;
  const { clusterState } = cluster;
  const hasWitness = verdict !== null && cause !== null && verdict.witness.length > 0;
  const layouts = [
    cause !== null && 'with-cause',
    state.story !== null && 'with-story',
    props.facts.canRun && 'with-commands',
  ];
  return (
    <>
      <Header run={props.run} state={state} clusterState={clusterState} />
      <main class={layouts.filter(Boolean).join(' ')}>
        <div class="column">
          {hasWitness && <Violation state={state} verdict={verdict} cause={cause} />}
          <ClusterView {...props} />
          {view === 'data' && <Data state={state} clusterState={clusterState} />}
          {view === 'sequence' && <Sequence state={state} clusterState={clusterState} />}
        </div>
        <div class="column">
          {cause !== null && <CausePanel state={state} cause={cause} />}
          <Panel {...props} />
        </div>
        {!clusterState.opening?.isUntimed && <Timeline {...props} />}
      </main>
    </>
  );
}

function ClusterView({ state, cluster, run }: AppProps) {
  const { selected, unknown } = state;
  const { opening, words, isEtcd, isForeign, elected } = state.eventStore.latest;
  const hasMessages = state.diagram.kinds.has('message');
  const isShown = state.view === 'cluster';
  const group = groupToShow(state.tab === 'keys' ? shownKey(state) : '', cluster.clusterState);
  const onSelect = (name: string): void => {
    state.toggleNode(name);
    if (state.selected !== null) showPanel();
  };
  return (
    <section class="cluster" hidden={!isShown} aria-label="Cluster">
      <div class="picture">
        {isShown && <Cluster {...cluster} group={group} selected={selected} onSelect={onSelect} />}
        {opening === null && <p class="empty">Waiting for the first events…</p>}
        {unknown !== null && <p class="empty unknown">{unknownWords[unknown]}</p>}
      </div>
      <ul class="legend" hidden={unknown !== null}>
        {hasPartitions(cluster.clusterState) && <li class="caption">{groupCaption(group)}</li>}
        {(!isForeign || elected.size > 0) && <li class="leader">{words.leader}</li>}
        <li>{isForeign ? 'node' : words.follower}</li>
        {(!isForeign || (hasMessages && state.diagram.kinds.has('state'))) && (
          <li class="candidate">{words.candidate}</li>
        )}
        {hasPartitions(cluster.clusterState) && group.key === null && (
          <li class="ring">partitions it leads</li>
        )}
        {!isEtcd && (!isForeign || hasMessages) && <li class="message">message</li>}
        {selected === null && (
          <li class="tip">
            {run === null ? 'Select a node to see more' : 'Select a node to break it'}
          </li>
        )}
      </ul>
      {unknown === null && <Replicas state={state} clusterState={cluster.clusterState} />}
    </section>
  );
}

/** Scrolls to the panel, which is below the picture on a narrow screen. */
export function showPanel(): void {
  document.querySelector('.panel')?.scrollIntoView({ block: 'nearest' });
}

/** Returns the tabs that have something to show. */
function tabsOf({ story, view, hasNodes, eventStore }: State): readonly (readonly [Tab, string])[] {
  const tabs: readonly (readonly [Tab, string] | false)[] = [
    story !== null && ['story', story === 'lesson' ? 'Lesson' : 'Scenario'],
    view === 'sequence' && ['details', 'Details'],
    ['events', 'Events'],
    hasNodes && ['nodes', 'Nodes'],
    !eventStore.latest.isForeign && ['keys', 'Keys'],
    hasNodes && eventStore.latest.opening?.etcd !== 'attached' && ['faults', 'Faults'],
  ];
  return tabs.filter((tab) => tab !== false);
}

function Panel(props: AppProps) {
  const { state, result, run, onDismiss } = props;
  // A result belongs to the tab and the node for which the command was given.
  useLayoutEffect(onDismiss, [state.tab, state.selected]);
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
              // Drop the focus after a mouse click, so that the arrow keys still move through time.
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
      {hasResult && <ResultLine result={result} onDismiss={onDismiss} />}
    </section>
  );
}

function PanelContent({ state, cluster, run, reply, slow }: AppProps) {
  const { tab, playhead, lines } = state;
  const { clusterState } = cluster;
  const onSeek = (t: number): void => state.seek(t);
  // Redraw the panel only when the last line before the playhead changes, which happens far less often than
  // the playhead moves.
  const current = lines.findLast((line) => line.t <= playhead.t)?.t ?? 0;
  const events = useMemo(
    () => <EventsPanel lines={lines} opening={clusterState.opening} t={current} onSeek={onSeek} />,
    [slow.version, current, lines.length],
  );
  if (tab === 'events') return events;
  if (tab === 'details') return <DetailsPanel state={state} clusterState={clusterState} />;
  if (tab === 'story') {
    const { told } = state;
    const hasMore = told.length < state.passages.length;
    return <LessonPanel passages={told} reply={hasMore ? null : reply} hasMore={hasMore} />;
  }
  if (tab === 'keys') return <KeysPanel state={state} clusterState={clusterState} run={run} />;
  if (state.unknown !== null) return <p class="empty">{unknownWords[state.unknown]}</p>;
  const shown = { clusterState, run };
  return tab === 'nodes' ? <NodesPanel state={state} {...shown} /> : <FaultsPanel {...shown} />;
}

function Timeline({ state, slow }: AppProps) {
  const { eventStore, rates, bands, playhead } = state;
  const { opening } = eventStore.latest;
  const { window } = slow;
  const all = useMemo(() => rates.series(), [slow.version]);
  // Hide the charts if another view needs the room, or if there are no operations.
  const series = state.view === 'cluster' && !rates.isEmpty ? all : null;
  const ticks = useMemo(() => timeTicks(window, opening), [slow, opening]);
  const tracks = useMemo(
    () => (
      <Tracks window={window} ticks={ticks} bands={bands.all} gaps={state.gaps} series={series} />
    ),
    [slow, series],
  );
  const leftOf = (t: number): string => {
    const share = (t - window.start) / Math.max(1, window.end - window.start);
    return `${100 * Math.min(1, Math.max(0, share))}%`;
  };
  // A live page has spare rows, so that it does not shift with every fault.
  const rowsMin = state.isLive && state.view !== 'data' ? 3 : 1;
  const bandRows = Math.max(rowsMin, ...bandsIn(bands.all, window).map(({ row }) => row + 1));
  const seekTo = (event: PointerEvent): void => {
    const box = (event.currentTarget as HTMLElement).getBoundingClientRect();
    const at = (event.clientX - box.left) / box.width;
    if (event.buttons === 1) state.seek(window.start + at * (window.end - window.start));
  };
  return (
    <section class="timeline" aria-label="Timeline" style={{ '--band-rows': bandRows }}>
      <ChartReadings series={series} t={playhead.t} />
      <div class="tracks" onPointerDown={seekTo} onPointerMove={seekTo}>
        {tracks}
        {state.verdict?.verdict === 'invalid' && (
          <div
            class="failure-mark"
            title="The violation"
            style={{ left: leftOf(state.verdict.t) }}
          />
        )}
        <div class="playhead" style={{ left: leftOf(playhead.t) }} />
      </div>
      <div class="time">
        <PlayButtons state={state} />
        <output class="now">{timeText(playhead.t, opening)}</output>
      </div>
      <div class="slider">
        <Slider state={state} window={window} />
        <TimeAxis ticks={ticks} />
      </div>
      {eventStore.thinUntil !== null && (
        <p class="hint">
          Messages and operations before {timeText(eventStore.thinUntil, opening, 0)} were dropped.
        </p>
      )}
    </section>
  );
}
