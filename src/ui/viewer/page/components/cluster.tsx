// The cluster as a picture: nodes, links, messages, and the sides of a split.

import type { MessageEvent } from '../../../../database/events/node-events.ts';
import type { ClusterState, ObservedNode } from '../../../../timeline/cluster-state.ts';
import { describeNode, sideWords, standingOf, visible } from '../descriptions.ts';
import { type LabelSide, labelBox, type Picture } from '../layout/labels.ts';
import {
  crowd,
  type Layout,
  type LinkState,
  type LinkStates,
  linkStates,
  type Point,
  type Side,
  type Size,
  signShare,
} from '../layout/layout.ts';
import type { EventStore } from '../state/event-store.ts';
import type { ShownGroup } from '../state/shown-group.ts';

export interface ClusterProps extends Picture {
  readonly clusterState: ClusterState;
  /** The current positions of the nodes, which may still be moving toward their places in the layout. */
  readonly places: ReadonlyMap<string, Point>;
  readonly traffic: Traffic;
  readonly group: ShownGroup;
  readonly selected: string | null;
  readonly onSelect: (name: string) => void;
}

export function Cluster(props: ClusterProps) {
  const { clusterState, layout, places, size, scale, traffic, group, selected, onSelect } = props;
  const stateOf = linkStates(clusterState);
  return (
    <>
      <svg
        viewBox={`0 0 ${size.width} ${size.height}`}
        width={size.width * scale}
        height={size.height * scale}
        aria-hidden="true"
      >
        {layout.sides.length > 1 &&
          layout.sides.map(({ nodes, box }) => <SideArea key={nodes[0]} {...box} />)}
        <Links
          {...{ stateOf, traffic }}
          layout={{ ...layout, places }}
          topology={clusterState.topology}
        />
        <Dots
          dots={traffic.dots.filter(({ from, to }) => stateOf(from, to) !== 'cut')}
          places={places}
        />
        {clusterState.sortedNodes.map((node) => {
          const place = places.get(node.name);
          const side = props.labels.get(node.name) ?? 'below';
          const shown = { node, clusterState, group, selected, side };
          return place === undefined ? null : <NodeMark key={node.name} place={place} {...shown} />;
        })}
      </svg>
      <Sides sides={layout.sides} clusterState={clusterState} group={group} scale={scale} />
      <Choices
        scale={scale}
        clusterState={clusterState}
        group={group}
        places={places}
        labels={props.labels}
        selected={selected}
        onSelect={onSelect}
      />
    </>
  );
}

const gap = 8;

function SideArea({ x, y, width, height }: Point & Size) {
  const inner = { width: Math.max(0, width - 2 * gap), height: Math.max(0, height - 2 * gap) };
  return <rect class="side" x={x + gap} y={y + gap} rx={14} {...inner} />;
}

/** One sentence for each side of a split. */
function Sides(
  props: Pick<ClusterProps, 'clusterState' | 'group' | 'scale'> & {
    readonly sides: readonly Side[];
  },
) {
  const { sides, clusterState, group, scale } = props;
  if (sides.length < 2) return null;
  return (
    <ul class="sides">
      {sides.map(({ nodes, box }) => (
        <li
          key={nodes[0]}
          style={{
            left: `${(box.x + gap) * scale}px`,
            top: `${(box.y + gap) * scale}px`,
            width: `${(box.width - 2 * gap) * scale}px`,
          }}
        >
          <span>{sideWords(nodes, clusterState, group)}</span>
        </li>
      ))}
    </ul>
  );
}

/** Buttons over the nodes, for the mouse, the keyboard and screen readers. */
function Choices(
  props: Pick<
    ClusterProps,
    'clusterState' | 'group' | 'places' | 'labels' | 'scale' | 'selected' | 'onSelect'
  >,
) {
  const { clusterState, group, places, labels, scale, selected, onSelect } = props;
  return (
    <ul class="choices" aria-label="Nodes">
      {clusterState.sortedNodes.map((node) => {
        const { x, y } = places.get(node.name) ?? { x: 0, y: 0 };
        return (
          <li key={node.name} style={{ transform: `scale(${scale}) translate(${x}px, ${y}px)` }}>
            <button
              type="button"
              class={labels.get(node.name)}
              aria-label={describeNode(node, clusterState, group)}
              aria-pressed={selected === node.name}
              onClick={() => onSelect(node.name)}
            />
          </li>
        );
      })}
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
  /** The position of the cross on a cut link, as a share of the way from `a` to `b`. */
  readonly signAt: number;
}

/** Where a link touches the ring around a node. */
const ringRadius = 34;

/** The connections between nodes. A cut link has a cross, a disturbed one is a wave. */
function Links(props: {
  readonly stateOf: LinkStates;
  /** The layout, with the current positions of the nodes. */
  readonly layout: Layout;
  readonly traffic: Traffic;
  readonly topology: ClusterState['topology'];
}) {
  const { stateOf, layout, traffic, topology } = props;
  const { places } = layout;
  const names = [...places.keys()];
  return (
    <g class="links">
      {names.flatMap((from, index) =>
        names.slice(index + 1).map((to) => {
          const a = places.get(from);
          const b = places.get(to);
          const key = linkKey(from, to);
          if (a === undefined || b === undefined) return null;
          const messages = traffic.counts.get(key) ?? 0;
          const isGiven = topology?.neighbors[from]?.includes(to) ?? names.length <= crowd;
          if (messages === 0 && !isGiven) return null;
          const shown = { a, b, state: stateOf(from, to), messages };
          return <LinkLine key={key} {...shown} signAt={signShare([from, to], layout)} />;
        }),
      )}
    </g>
  );
}

function LinkLine({ a, b, state, messages, signAt }: LinkProps) {
  const length = Math.hypot(b.x - a.x, b.y - a.y);
  if (length < 2 * ringRadius) return null;
  const x = (b.x - a.x) / length;
  const y = (b.y - a.y) / length;
  const start = { x: a.x + x * ringRadius, y: a.y + y * ringRadius };
  const rest = length - 2 * ringRadius;
  const width = state === 'open' ? 1 + Math.min(3, Math.log2(1 + messages) * 0.5) : undefined;
  const isCut = state === 'cut' || state === 'one-way';
  const sign = length * signAt - ringRadius;
  const degrees = (Math.atan2(y, x) * 180) / Math.PI;
  return (
    <g transform={`translate(${start.x} ${start.y}) rotate(${degrees})`} class={`link ${state}`}>
      <path
        d={state === 'disturbed' ? wave(rest) : `M0 0H${rest}`}
        {...(width === undefined ? {} : { 'stroke-width': width.toFixed(1) })}
      />
      {isCut && <path class="break" d={`M${sign - 4} -5l8 10m0 -10l-8 10`} />}
    </g>
  );
}

function wave(length: number): string {
  const waves = Math.max(2, Math.round(length / 14));
  const step = length / waves;
  return `M0 0${`q${step / 4} -5 ${step / 2} 0t${step / 2} 0`.repeat(waves)}`;
}

const ring = 30;
const around = 2 * Math.PI * ring;

/** One node in the picture: its term, its role, and how many partitions it leads. */
function NodeMark(props: {
  readonly node: ObservedNode;
  readonly clusterState: ClusterState;
  readonly group: ShownGroup;
  readonly place: Point;
  readonly side: LabelSide;
  readonly selected: string | null;
}) {
  const { node, clusterState, group, place, side, selected } = props;
  const { name, condition } = node;
  const { role, term, leads, words, isDown } = standingOf(node, clusterState, group);
  // When a key is selected, the picture shows only that key's partition, so other partitions are not counted.
  const partitions = group.key === null ? (clusterState.opening?.partitions ?? 0) : 0;
  const share = partitions === 0 ? 0 : leads / partitions;
  const texts = [
    words,
    clusterState.isCorrupt(name) ? 'corrupt' : '',
    share === 0 || clusterState.isPbft ? '' : `leads ${leads}`,
  ].filter(Boolean);
  const isSelected = selected === name;
  const isEmpty = clusterState.isForeign && term === null && !isDown && condition !== 'paused';
  const isNamedInside = isEmpty && name.length <= 4;
  return (
    <g transform={`translate(${place.x} ${place.y})`} class={`node ${role} ${condition}`}>
      {isSelected && <circle class="selection" r={ring + 7} />}
      <circle class="track" r={ring} />
      <circle
        class="share"
        r={ring}
        transform="rotate(-90)"
        stroke-dasharray={`${(share * around).toFixed(1)} ${around.toFixed(1)}`}
      />
      <circle class="disc" r={25} />
      <NodeFace condition={condition} isDown={isDown} unit={clusterState.words.term} term={term} />
      {isNamedInside && (
        <text class="name inside" y={6}>
          {name}
        </text>
      )}
      <Label side={side} name={isNamedInside ? '' : name} role={visible(texts.join(' · '))} />
      <Belief observer={selected} peer={name} clusterState={clusterState} side={side} />
    </g>
  );
}

/** A node's label. It has a background, so a link that cannot avoid it is hidden behind it. */
function Label({ side, name, role }: { side: LabelSide; name: string; role: string }) {
  const lines = [
    { text: name, kind: 'name', width: 8.6 * name.length },
    { text: role, kind: 'role', width: 6.2 * role.length },
  ].filter(({ text }) => text !== '');
  if (lines.length === 0) return null;
  const box = labelBox(side, 2 + Math.max(...lines.map(({ width }) => width)));
  const height = (box.height * lines.length) / 2;
  const spare = box.height - height;
  const y = box.y + (side === 'below' ? 0 : side === 'above' ? spare : spare / 2);
  return (
    <>
      <rect class="ground" {...box} y={y} height={height} rx={4} />
      {lines.map(({ text, kind }, at) => (
        <text key={kind} class={kind} x={box.x + box.width / 2} y={y + 13 + 15 * at}>
          {text}
        </text>
      ))}
    </>
  );
}

function NodeFace(props: {
  readonly condition: string;
  readonly isDown: boolean;
  readonly unit: string;
  readonly term: number | null;
}) {
  const { condition, isDown, unit, term } = props;
  if (isDown) return <path class="sign" d="M-7 -7L7 7M7 -7L-7 7" />;
  if (condition === 'paused') return <path class="sign" d="M-5 -8V8M5 -8V8" />;
  if (term === null) return null;
  return (
    <>
      <text class="unit" y={-7}>
        {unit}
      </text>
      <text class="term" y={11}>
        {term}
      </text>
    </>
  );
}

const beliefSigns: Readonly<Record<string, string>> = {
  suspect: '? may have failed',
  dead: '✕ dead',
  left: '– has left',
  alive: '✓ alive',
};

/** Shows what the selected node, `observer`, believes about `peer`. */
function Belief(props: {
  readonly observer: string | null;
  readonly peer: string;
  /** The side of the node's label, which the belief must not cover. */
  readonly side: LabelSide;
  readonly clusterState: ClusterState;
}) {
  const { observer, peer, clusterState } = props;
  const node = observer === null ? undefined : clusterState.nodes.get(observer);
  if (node === undefined || observer === peer || standingOf(node, clusterState).isDown) return null;
  if (clusterState.isForeign) return null;
  const belief = node.beliefs.get(peer) ?? 'alive';
  return (
    <text class={`belief ${belief}`} y={props.side === 'above' ? ring + 22 : -ring - 10}>
      {beliefSigns[belief] ?? belief}
    </text>
  );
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
