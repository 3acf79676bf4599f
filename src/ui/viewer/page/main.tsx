// Starts the page: reads the events, moves the time, and draws.

import { ifPossible } from '../../../foundation/if-possible.ts';
import type { ClusterState } from '../../../timeline/cluster-state.ts';
import { unpackEvents } from '../../../timeline/packed-events.ts';
import { App, showPanel } from './components/app.tsx';
import { commandOf, type Result, type RunCommand, send } from './components/commands.tsx';
import type { Reply } from './components/lesson.tsx';
import { facts, followEvents } from './connection.ts';
import { type Layout, layoutOf, Motion, type Size } from './layout/layout.ts';
import { render } from './preact.ts';
import { State } from './state/shown-state.ts';
import './styles/style.css';
import { trafficAt } from './components/cluster.tsx';

const root = document.getElementById('app') ?? document.body;
const prefersStillness = matchMedia('(prefers-reduced-motion: reduce)');
const state = new State({
  now: Date.now,
  autoplay: !prefersStillness.matches,
  canRun: facts.canRun,
});
const motion = new Motion();
let result: Result | null = null;

const run: RunCommand = async (words) => {
  const running = { command: commandOf(words), isDone: false, isFailed: false, text: '' };
  result = running;
  state.playhead.follow();
  if (state.hasPlacement && ['join', 'leave', 'replace'].includes(words[0] ?? ''))
    state.show('data');
  showPanel();
  const ended = await send('/run', words, running.command);
  // A slow command replaces the result of a later one only if it has failed.
  if (result === running || ended.isFailed) result = ended;
  wake();
  return ended;
};

function onDismiss(): void {
  if (result?.isDone) result = null;
}

/** Sends a click. Its outcome appears in the timeline, so only errors are shown here. */
const reply: Reply = async (clicked) => {
  const command = commandOf(clicked === 'check' ? ['learn', '--check'] : ['learn']);
  if (clicked === 'check') result = { command, isDone: false, isFailed: false, text: '' };
  state.playhead.follow();
  const sent = await send('/reply', clicked, command);
  result = sent.isFailed ? sent : null;
  wake();
};

const noTraffic = { dots: [], counts: new Map() };
const slowMs = 250;
let slow = { version: -1, window: state.window };
let slowAt = 0;
let before = performance.now();

/** The size of the picture's area, with a default until it has been measured. */
let size: Size = { width: 600, height: 400 };

/**
 * How much longer the page is drawn, even if nothing moves. It counts down with the frames, because on a busy
 * machine a deadline could pass before the next one.
 */
let awakeMs = 0;

/** While no message is under way, only the clock of a live page moves, and that shows tenths of a second. */
const idleMs = 100;
let idleUntil = 0;

function wake(): void {
  awakeMs = 2 * slowMs;
}

function onFrame(now: number): void {
  const elapsed = Math.min(250, now - before);
  before = now;
  const hasMoved = !state.isLoading && state.playhead.advance(elapsed, state.range);
  if (state.version !== slow.version) wake();
  const isDue = hasMoved && (!state.playhead.isFollowing || now >= idleUntil);
  if ((isDue || awakeMs > 0) && !state.isLoading) draw(now, elapsed);
  awakeMs -= elapsed;
  requestAnimationFrame(onFrame);
}

function draw(now: number, elapsed: number): void {
  // Refresh the slowly changing values at intervals. Do so at once if the slider would be unusable: its
  // window is still empty, or the playhead has passed its end.
  const { start, end } = slow.window;
  if (now > slowAt + slowMs || start === end || state.playhead.t > end) {
    slowAt = now;
    slow = { version: state.version, window: state.window };
  }
  const { clusterState, playhead, eventStore } = state;
  const layout = layoutFor(clusterState);
  if (motion.advance(layout.places, elapsed, prefersStillness.matches)) wake();
  const traffic =
    state.view === 'cluster' ? trafficAt(eventStore, playhead.t, playhead.speed) : noTraffic;
  const shown = prefersStillness.matches ? { ...traffic, dots: [] } : traffic;
  idleUntil = shown.dots.length === 0 ? now + idleMs : now;
  const cluster = { clusterState, layout, places: motion.places, traffic: shown };
  const canReply = facts.canReply && state.connection === 'open' ? reply : null;
  render(
    <App
      {...{ state, facts, cluster, slow, result, onDismiss }}
      run={state.canRun ? run : null}
      reply={canReply}
    />,
    root,
  );
}

let known: { readonly key: string; readonly layout: Layout } | null = null;

/** Returns the layout, which is recomputed only when the nodes, zones, cuts or size have changed. */
function layoutFor(clusterState: ClusterState): Layout {
  const { nodesByZone, faults, topology } = clusterState;
  const nodes = nodesByZone.map(({ name }) => name);
  const zones = nodes.map((node) => clusterState.zoneOf(node));
  const cuts = [...faults.values()].flatMap((fault) => fault.cuts);
  const visible = { width: Math.floor(size.width), height: Math.floor(size.height) };
  const scene = { nodes, zones, cuts, size: visible };
  const key = JSON.stringify([scene, topology?.shape]);
  if (known?.key !== key) known = { key, layout: layoutOf({ ...scene, topology }) };
  return known.layout;
}

const resized = new ResizeObserver(([entry]) => {
  // Ignore a width of zero, which the picture has while another view is shown.
  if (entry !== undefined && entry.contentRect.width > 0) size = entry.contentRect;
  wake();
});

function onKey(event: KeyboardEvent): void {
  const { target, key } = event;
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (key === 'Escape') onDismiss();
  const type =
    target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement
      ? target.type
      : null;
  // Enter and the down arrow lead from the search to its results.
  if (type === 'search' && (key === 'Enter' || key === 'ArrowDown')) focus('.rows');
  const isTyping = type !== null && type !== 'range' && type !== 'checkbox';
  const isControl =
    type === 'checkbox' ||
    target instanceof HTMLButtonElement ||
    target instanceof HTMLSelectElement ||
    (target as Element).matches('summary');
  if (isTyping || (isControl && key === ' ')) return;
  // Tabs and lists handle the arrow keys themselves.
  if (event.defaultPrevented || target instanceof HTMLSelectElement) return;
  const action = {
    ' ': () => state.playhead.toggle(state.range),
    ',': () => state.step(-1),
    '.': () => state.step(1),
    ArrowLeft: () => state.step(-1),
    ArrowRight: () => state.step(1),
    v: () => state.hasNodes && state.show(state.view === 'cluster' ? 'sequence' : 'cluster'),
    d: () => state.hasPlacement && state.show(state.view === 'data' ? 'cluster' : 'data'),
    '/': () => {
      state.show('sequence');
      draw(before, 0);
      focus('#search');
    },
    l: () => state.isLive && state.playhead.follow(),
  }[key];
  if (action === undefined) return;
  event.preventDefault();
  action();
}

function focus(selector: string): void {
  document.querySelector<HTMLElement>(selector)?.focus({ preventScroll: true });
}

/** Keeps what was typed and chosen for keys until the tab is closed. Throws if storage is blocked. */
function keepInputs(): void {
  const { key = '', keyInputs } = JSON.parse(sessionStorage.getItem('keys') ?? '{}');
  state.key = key;
  Object.assign(state.keyInputs, keyInputs);
  addEventListener('pagehide', () =>
    sessionStorage.setItem('keys', JSON.stringify({ key: state.key, keyInputs: state.keyInputs })),
  );
}

document.title = facts.title;
// The next lesson has the same address, and must not begin with the key of the last one.
if (facts.canRun && !facts.canReply) ifPossible(keepInputs);
document.addEventListener('keydown', onKey);
// After a restart of the server on the same port, the new address differs only in its token.
addEventListener('hashchange', () => location.reload());
for (const kind of ['click', 'input', 'change', 'keydown', 'pointerdown', 'pointermove'])
  document.addEventListener(kind, wake, { capture: true, passive: true });
draw(before, 0);
requestAnimationFrame(onFrame);
resized.observe(document.querySelector('.picture') ?? root);
void (facts.packed === null ? followEvents(state) : readReport(facts.packed));

/** Reads the events that are in the file itself. */
async function readReport(packed: string): Promise<void> {
  const bytes = Uint8Array.from(atob(packed), (letter) => letter.charCodeAt(0));
  const inflated = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate-raw'));
  state.add(unpackEvents(await new Response(inflated).text()));
  state.complete();
}
