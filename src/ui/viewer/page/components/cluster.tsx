// The cluster as a picture: nodes, links, messages, zones, and the sides of a split.

import type { MessageEvent } from '../../../../database/events/node-events.ts';
import type { ClusterState, ObservedNode } from '../../../../timeline/cluster-state.ts';
import { describeNode, isDown, sideWords, standingOf, visible } from '../descriptions.ts';
import {
  type Cell,
  type Layout,
  type LinkState,
  type LinkStates,
  linkStates,
  type Point,
} from '../layout/layout.ts';
import type { EventStore } from '../state/event-store.ts';
import { hasPartitions, type ShownGroup } from '../state/shown-group.ts';

export interface ClusterProps {
  readonly layout: Layout;
  readonly clusterState: ClusterState;
  /** The current positions of the nodes, which may still be moving toward their places in the layout. */
  readonly places: ReadonlyMap<string, Point>;
  readonly traffic: Traffic;
  readonly group: ShownGroup;
  readonly selected: string | null;
  readonly onSelect: (name: string) => void;
}

export function Cluster(props: ClusterProps) {
  const { clusterState, layout, places, traffic } = props;
  const stateOf = linkStates(clusterState);
  return (
    <div class={`scene ${layout.cell.kind}`} style={inPixels({ ...layout.size })}>
      {layout.zones.length > 0 && <Zones {...props} />}
      <svg {...layout.size} aria-hidden="true">
        <Links {...props} stateOf={stateOf} />
        <Dots
          dots={traffic.dots.filter(({ from, to }) => stateOf(from, to) !== 'cut')}
          places={places}
        />
      </svg>
      {layout.sides.length > 1 && <Sides {...props} />}
      <ul aria-label="Nodes">
        {clusterState.nodesByZone.map((node) => (
          <NodeMark key={node.name} {...props} node={node} />
        ))}
      </ul>
    </div>
  );
}

function inPixels(lengths: Readonly<Record<string, number>>): Record<string, string> {
  return Object.fromEntries(Object.entries(lengths).map(([name, value]) => [name, `${value}px`]));
}

/** An area behind the nodes of each zone. A zone that a split divides has one on each side. */
function Zones({ layout: { zones } }: ClusterProps) {
  return (
    <ul aria-label="Zones">
      {zones.map(({ name, nodes, box: { x, y, ...size } }) => (
        <li key={nodes[0]} class="zone" style={inPixels({ left: x, top: y, ...size })}>
          <span
            title={`zone ${visible(name)}: ${nodes.join(', ')}`}
          >{`zone ${visible(name)}`}</span>
        </li>
      ))}
    </ul>
  );
}

/** A frame and a sentence for each side of a split. */
function Sides({ layout: { sides }, clusterState, group }: ClusterProps) {
  const isStacked = sides[0]?.box.x === sides[1]?.box.x;
  return (
    <ul class={isStacked ? 'sides stacked' : 'sides'}>
      {sides.map(({ nodes, box: { x, y, ...size } }) => (
        <li key={nodes[0]} class="side" style={inPixels({ left: x, top: y, ...size })}>
          <span>{sideWords(nodes, clusterState, group)}</span>
        </li>
      ))}
    </ul>
  );
}

function Dots(props: {
  readonly dots: readonly Dot[];
  readonly places: ReadonlyMap<string, Point>;
}) {
  return (
    <g class="dots">
      {props.dots.map(({ from, to, progress }, index) => {
        const a = props.places.get(from);
        const b = props.places.get(to);
        if (a === undefined || b === undefined) return null;
        const x = a.x + (b.x - a.x) * progress;
        const y = a.y + (b.y - a.y) * progress;
        return <circle key={`${from} ${to} ${index}`} cx={x} cy={y} r={3} />;
      })}
    </g>
  );
}

interface LinkProps {
  readonly a: Point;
  readonly b: Point;
  readonly state: LinkState;
  readonly messages: number;
}

/** Above this many nodes, the picture shows only the links that are in use. */
const crowd = 12;
const crossRadius = 8;

/**
 * The connections within each side. A cut link is dashed, and a disturbed one is a wave. The links between
 * sides are all cut, so one cross on the border stands for them.
 */
function Links(props: ClusterProps & { readonly stateOf: LinkStates }) {
  const { stateOf, layout, places, traffic, clusterState } = props;
  const pairs = layout.sides.flatMap(({ nodes }) =>
    nodes.flatMap((from, at) => nodes.slice(at + 1).map((to) => ({ from, to }))),
  );
  const links = pairs.flatMap(({ from, to }) => {
    const a = places.get(from);
    const b = places.get(to);
    const key = linkKey(from, to);
    const messages = traffic.counts.get(key) ?? 0;
    const isGiven = clusterState.topology?.neighbors[from]?.includes(to) ?? places.size <= crowd;
    if (a === undefined || b === undefined || (messages === 0 && !isGiven)) return [];
    return [{ key, a, b, state: stateOf(from, to), messages }];
  });
  return (
    <g class="links">
      {links.map(({ key, ...link }) => (
        <LinkLine key={key} {...link} />
      ))}
      {placeCrosses(links, layout).map(({ x, y }) => (
        <path key={`${x} ${y}`} class="break" d={`M${x - 4} ${y - 4}l8 8m0 -8l-8 8`} />
      ))}
    </g>
  );
}

/** Puts a cross in the middle of each cut link, unless it would touch a node or another cross. */
function placeCrosses(links: readonly LinkProps[], { places, cell }: Layout): readonly Point[] {
  const nodes = [...places.values()];
  const crosses: Point[] = [];
  for (const { a, b, state } of links) {
    if (state !== 'cut' && state !== 'one-way') continue;
    const x = (a.x + b.x) / 2;
    const y = (a.y + b.y) / 2;
    const touches = (others: readonly Point[], radius: number): boolean =>
      others.some((other) => Math.hypot(other.x - x, other.y - y) < radius + crossRadius);
    if (!touches(nodes, cell.radius) && !touches(crosses, crossRadius)) crosses.push({ x, y });
  }
  return crosses;
}

function LinkLine({ a, b, state, messages }: LinkProps) {
  const length = Math.hypot(b.x - a.x, b.y - a.y);
  const width = state === 'open' ? 1 + Math.min(3, Math.log2(1 + messages) * 0.5) : 1;
  const degrees = (Math.atan2(b.y - a.y, b.x - a.x) * 180) / Math.PI;
  return (
    <path
      class={`link ${state}`}
      transform={`translate(${a.x} ${a.y}) rotate(${degrees})`}
      d={state === 'disturbed' ? wave(length) : `M0 0H${length}`}
      stroke-width={width.toFixed(1)}
    />
  );
}

function wave(length: number): string {
  const waves = Math.max(2, Math.round(length / 14));
  const step = length / waves;
  return `M0 0${`q${step / 4} -5 ${step / 2} 0t${step / 2} 0`.repeat(waves)}`;
}

interface NodeProps extends ClusterProps {
  readonly node: ObservedNode;
}

/** One node in the picture: a button with its term, its role, and how many partitions it leads. */
function NodeMark(props: NodeProps) {
  const { node, clusterState, group, layout, places, selected, onSelect } = props;
  const { name, condition } = node;
  const { cell } = layout;
  const place = places.get(name);
  if (place === undefined) return null;
  const { role, term, leads, words } = standingOf(node, clusterState, group);
  // When a key is selected, the picture shows only that key's partition, so other partitions are not counted.
  const partitions =
    group.key === null && hasPartitions(clusterState) ? (clusterState.opening?.partitions ?? 0) : 0;
  const share = partitions === 0 ? 0 : leads / partitions;
  const facts = [
    clusterState.isCorrupt(name) ? 'corrupt' : '',
    ...visible(words).split(', '),
    share === 0 ? '' : `leads ${leads}`,
  ];
  const belief = beliefAbout(props);
  const doubt = doubts[belief];
  const remark = doubt === undefined ? '' : `; ${selected} believes that it ${doubt.clause}`;
  const description = describeNode(node, clusterState, group) + remark;
  const isEmpty =
    clusterState.isForeign && term === null && !isDown(node) && condition !== 'paused';
  const isNamedInside = isEmpty && name.length <= (cell.kind === 'large' ? 4 : 3);
  const unit = cell.kind === 'large' ? clusterState.words.term : null;
  return (
    <li
      class={`node ${role} ${condition}${clusterState.zoneOf(name) === '' ? '' : ' in-zone'}`}
      style={{ translate: `${place.x}px ${place.y}px` }}
    >
      <button
        type="button"
        title={description}
        aria-label={description}
        aria-pressed={selected === name}
        onClick={() => onSelect(name)}
      >
        <svg width={2 * cell.radius} height={2 * cell.radius} aria-hidden="true">
          <g transform={`translate(${cell.radius} ${cell.radius})`}>
            <Circles radius={cell.radius} share={share} hasRing={!clusterState.isForeign} />
            <NodeFace {...{ node, unit, term }} />
            {isNamedInside && <text class="name inside">{name}</text>}
          </g>
        </svg>
        <span
          class={layout.labeledAbove.has(name) ? 'label above' : 'label'}
          style={inPixels({ width: cell.width - 2 })}
        >
          {!isNamedInside && <span class="name">{fitName(name, cell)}</span>}
          <span class={doubt === undefined ? 'role' : `belief ${belief}`}>
            {doubt?.[cell.kind === 'small' ? 'short' : 'long'] ?? fitFacts(facts, cell)}
          </span>
        </span>
      </button>
    </li>
  );
}

/** Shortens a name in the middle, because the names in a cluster usually differ at the end. */
function fitName(name: string, { width, letterWidth }: Cell): string {
  const length = Math.floor(width / letterWidth);
  if (name.length <= length) return name;
  const kept = Math.floor((length - 1) / 2);
  return `${name.slice(0, kept)}…${name.slice(-kept)}`;
}

/** Joins as many facts as fit. Their font is about a third narrower than that of the name. */
function fitFacts(facts: readonly string[], { width, letterWidth }: Cell): string {
  const length = width / (0.68 * letterWidth);
  const shown = facts.filter(Boolean);
  while (shown.length > 1 && shown.join(' · ').length > length) shown.pop();
  const text = shown.join(' · ');
  return text.length > length ? text.replace('former ', 'ex-') : text;
}

/** The disc of a node, and the ring that shows the share of the partitions that it leads. */
function Circles(props: {
  readonly radius: number;
  readonly share: number;
  readonly hasRing: boolean;
}) {
  const { radius, share, hasRing } = props;
  if (!hasRing) return <circle class="disc" r={radius - 1} />;
  const width = radius / 8;
  const ring = { r: radius - width / 2, 'stroke-width': width, pathLength: 1 };
  return (
    <>
      <circle class="rim" {...ring} />
      <circle class="share" {...ring} transform="rotate(-90)" stroke-dasharray={`${share} 1`} />
      <circle class="disc" r={0.78 * radius} />
    </>
  );
}

function NodeFace(props: {
  readonly node: ObservedNode;
  /** The word above the term, or null if there is no room for it. */
  readonly unit: string | null;
  readonly term: number | null;
}) {
  const { node, unit, term } = props;
  if (isDown(node)) return <path class="sign" d="M-7 -7L7 7M7 -7L-7 7" />;
  if (node.condition === 'paused') return <path class="sign" d="M-5 -8V8M5 -8V8" />;
  if (term === null) return null;
  if (unit === null) return <text class="term">{term}</text>;
  return (
    <>
      <text class="unit" y={-10}>
        {unit}
      </text>
      <text class="term" y={6}>
        {term}
      </text>
    </>
  );
}

/** The words for each belief other than `alive`. They replace the role in a node's label. */
const doubts: Readonly<Record<string, { short: string; long: string; clause: string }>> = {
  suspect: { short: '? suspect', long: '? may have failed', clause: 'may have failed' },
  dead: { short: '✕ dead', long: '✕ believed dead', clause: 'is dead' },
  left: { short: '– has left', long: '– has left', clause: 'has left' },
  unknown: { short: 'unknown', long: '? state unknown', clause: 'is in an unknown state' },
};

/** Returns what the selected node believes about `node`. */
function beliefAbout({ node, selected, clusterState }: NodeProps): string {
  const observer = selected === null ? undefined : clusterState.nodes.get(selected);
  if (observer === undefined || selected === node.name) return 'alive';
  if (isDown(observer)) return 'alive';
  return observer.beliefs.get(node.name) ?? 'alive';
}

interface Dot {
  readonly from: string;
  readonly to: string;
  /** 0 at the sender, 1 at the receiver. */
  readonly progress: number;
}

/**
 * Messages between nodes around one moment: a few as moving dots, and all of them as the width of the
 * links.
 */
interface Traffic {
  readonly dots: readonly Dot[];
  /** Messages by link, in both directions; the key is `linkKey`. */
  readonly counts: ReadonlyMap<string, number>;
}

const dotsMax = 40;
/** How long a dot takes to travel along a link, in screen time. */
const flightMs = 420;

function linkKey(a: string, b: string): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`;
}

/**
 * Returns the messages that are in flight at time `t`. Messages are recorded when they arrive, so it takes
 * those that arrive shortly after `t`.
 */
export function trafficAt(eventStore: EventStore, t: number, speed: number): Traffic {
  const window = flightMs * speed;
  const found: MessageEvent[] = [];
  const counts = new Map<string, number>();
  for (const event of eventStore.between(t, t + window)) {
    if (event.kind !== 'message' || event.program?.isLost) continue;
    // Clients are not in the picture.
    if (event.program?.request !== undefined) continue;
    const key = linkKey(event.from, event.node);
    counts.set(key, (counts.get(key) ?? 0) + 1);
    found.push(event);
  }
  const every = Math.ceil(found.length / dotsMax);
  const dots = found
    // Choose the dots by a hash of each message, so that the same ones are chosen in every frame.
    .filter((event) => hashOf(event) % every === 0)
    .slice(0, dotsMax)
    .map(({ from, node: to, t: arrival }) => ({ from, to, progress: 1 - (arrival - t) / window }));
  return { dots, counts };
}

function hashOf({ t }: MessageEvent): number {
  return Math.imul(Math.floor(t * 1000), 0x9e3779b1) >>> 16;
}
