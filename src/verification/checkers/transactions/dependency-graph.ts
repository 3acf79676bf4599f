// The dependency graph (Adya 1999, section 3): which transaction must come before which other one
// in any serial order, and why. An edge from t to u means:
//
//   ww        u wrote the version of an object that follows t's version
//   wr        u read what t wrote
//   rw        u overwrote what t had read (anti-dependency)
//   process   the same client ran t, then u
//   realtime  t had returned before u was called

import type { Budget } from '../result.ts';

export const edges = { ww: 1, wr: 2, rw: 4, process: 8, realtime: 16 } as const;
export type EdgeKind = keyof typeof edges;

/** Edges that follow from data, not from time. */
const dataEdges = edges.ww | edges.wr | edges.rw;

const kindsInOrder: readonly EdgeKind[] = ['ww', 'wr', 'rw', 'process', 'realtime'];

interface Edge {
  mask: number;
  readonly reasons: Map<EdgeKind, string>;
}

export class DependencyGraph {
  readonly #out: Map<number, Edge>[] = [];
  readonly size: number;
  #dataEdges = 0;

  constructor(size: number) {
    this.size = size;
    for (let node = 0; node < size; node++) this.#out.push(new Map());
  }

  /** Ignores edges from a node to itself. */
  add(edge: {
    readonly from: number;
    readonly to: number;
    readonly kind: EdgeKind;
    readonly why: string;
  }): void {
    const { from, to, kind, why } = edge;
    const row = this.#out[from];
    if (from === to || row === undefined) return;
    const known = row.get(to) ?? { mask: 0, reasons: new Map<EdgeKind, string>() };
    row.set(to, known);
    if ((known.mask & edges[kind]) !== 0) return;
    known.mask |= edges[kind];
    known.reasons.set(kind, why);
    if ((edges[kind] & dataEdges) !== 0) this.#dataEdges++;
  }

  get dataEdgeCount(): number {
    return this.#dataEdges;
  }

  /** The nodes to which edges of `mask` lead from `node`. */
  *successors(node: number, mask: number): Generator<readonly [to: number, mask: number]> {
    for (const [to, edge] of this.#out[node] ?? [])
      if ((edge.mask & mask) !== 0) yield [to, edge.mask & mask];
  }

  /** Returns the edge between two nodes that is easiest to explain: data before time. */
  simplestEdge(
    from: number,
    to: number,
    mask: number,
  ): { readonly kind: EdgeKind; readonly why: string } | null {
    const edge = this.#out[from]?.get(to);
    if (edge === undefined) return null;
    for (const kind of kindsInOrder) {
      const why = edge.reasons.get(kind);
      if ((edges[kind] & mask) !== 0 && why !== undefined) return { kind, why };
    }
    return null;
  }
}

// Strongly connected components (Tarjan 1972), without recursion. Two nodes have the same number if
// each can be reached from the other, so every cycle lies within one component.

/** The nodes to which the edges of a node lead. */
type Successors = (node: number) => Iterable<number>;

/** Returns the component number of every node. */
export function componentsOf(size: number, successors: Successors): Int32Array {
  return new Tarjan(size, successors).run();
}

interface Visit {
  readonly node: number;
  readonly rest: Iterator<number>;
}

class Tarjan {
  readonly #successors: Successors;
  readonly #index: Int32Array;
  readonly #low: Int32Array;
  readonly #component: Int32Array;
  readonly #stack: number[] = [];
  readonly #visits: Visit[] = [];
  #next = 1;
  #components = 0;

  constructor(size: number, successors: Successors) {
    this.#successors = successors;
    this.#index = new Int32Array(size);
    this.#low = new Int32Array(size);
    this.#component = new Int32Array(size).fill(-1);
  }

  run(): Int32Array {
    for (let root = 0; root < this.#index.length; root++) {
      if (this.#index[root] !== 0) continue;
      this.#enter(root);
      for (let visit = this.#visits.at(-1); visit !== undefined; visit = this.#visits.at(-1))
        this.#walk(visit);
    }
    return this.#component;
  }

  #enter(node: number): void {
    this.#index[node] = this.#next;
    this.#low[node] = this.#next++;
    this.#stack.push(node);
    this.#visits.push({ node, rest: this.#successors(node)[Symbol.iterator]() });
  }

  #walk({ node, rest }: Visit): void {
    const { value: to, done } = rest.next();
    if (done === true) this.#leave(node);
    else if (this.#index[to] === 0) this.#enter(to);
    else if (this.#component[to] === -1) this.#lower(node, this.#index[to] ?? 0);
  }

  #leave(node: number): void {
    this.#visits.pop();
    const parent = this.#visits.at(-1);
    if (parent !== undefined) this.#lower(parent.node, this.#low[node] ?? 0);
    if (this.#low[node] !== this.#index[node]) return;
    for (let member = this.#stack.pop(); member !== undefined; member = this.#stack.pop()) {
      this.#component[member] = this.#components;
      if (member === node) break;
    }
    this.#components++;
  }

  #lower(node: number, value: number): void {
    this.#low[node] = Math.min(this.#low[node] ?? 0, value);
  }
}

// Finds the smallest cycle of each forbidden shape. A shape defines the kind of edge that the cycle
// must contain and which other edges it may contain. Strongly connected components tell cheaply
// whether there is a cycle; only then is the smallest one searched for.
//
//   G0             ww only
//   G1c            ww and wr, at least one wr
//   G-single       exactly one rw
//   G-nonadjacent  several rw, no two in a row (snapshot isolation forbids it, too)
//   G2             any rw

export type CycleShape = 'G0' | 'G1c' | 'G-single' | 'G-nonadjacent' | 'G2';

/**
 * The nodes in order. The last one leads back to the first. The first edge is of the kind that the
 * shape requires.
 */
export type Cycle = readonly number[];

interface CycleSearch {
  readonly graph: DependencyGraph;
  readonly shape: CycleShape;
  /** The `process` and `realtime` edges that the cycle may contain. */
  readonly timeMask: number;
  readonly budget: Budget;
}

export type CycleFinding =
  { readonly kind: 'cycle'; readonly nodes: Cycle } | { readonly kind: 'none' | 'gave-up' };

interface Plan {
  readonly must: number;
  readonly rest: number;
  /** The number of graph layers in the search: 2 if two rw edges must not follow each other. */
  readonly layers: 1 | 2;
}

const { ww, wr, rw } = edges;
const plans: Readonly<Record<CycleShape, Plan>> = {
  G0: { must: ww, rest: ww, layers: 1 },
  G1c: { must: wr, rest: ww | wr, layers: 1 },
  'G-single': { must: rw, rest: ww | wr, layers: 2 },
  'G-nonadjacent': { must: rw, rest: ww | wr | rw, layers: 2 },
  G2: { must: rw, rest: ww | wr | rw, layers: 1 },
};

/** Once a cycle is known, at most this many starting edges are tried for a smaller one. */
const attemptsMax = 300;

/** Returns false if the graph has no cycle of any shape. */
export function hasCycles(graph: DependencyGraph, timeMask: number): boolean {
  const plan: Plan = { must: 0, rest: dataEdges | timeMask, layers: 1 };
  const component = componentsOf(graph.size, (node) => moves(graph, node, plan));
  return new Set(component).size < graph.size;
}

export function findCycle({ graph, shape, timeMask, budget }: CycleSearch): CycleFinding {
  const plan: Plan = { ...plans[shape], rest: plans[shape].rest | timeMask };
  let best: Cycle | null = null;
  let attempts = 0;
  for (const [from, to] of edgesOnCycles(graph, plan)) {
    if (best !== null && (best.length === 2 || attempts >= attemptsMax)) break;
    if (budget.isOver())
      return best === null ? { kind: 'gave-up' } : { kind: 'cycle', nodes: best };
    attempts++;
    const path = shortestPath(graph, { from: to, to: from, plan });
    if (path !== null && (best === null || path.length < best.length))
      best = [from, ...path.slice(0, -1)];
  }
  return best === null ? { kind: 'none' } : { kind: 'cycle', nodes: best };
}

/** Edges of the required kind whose ends are in the same component. */
function* edgesOnCycles(
  graph: DependencyGraph,
  plan: Plan,
): Generator<readonly [from: number, to: number]> {
  const component = componentsOf(graph.size * plan.layers, (state) => moves(graph, state, plan));
  const layers = plan.layers;
  for (let from = 0; from < graph.size; from++) {
    for (const [to] of graph.successors(from, plan.must)) {
      const end = to * layers + (layers - 1);
      if (component[from * layers] === component[end]) yield [from, to];
    }
  }
}

/**
 * Yields the successors of a search state. With one layer, a state is a node. With two, it also records
 * whether an rw edge led to the node, in which case the next edge must be of another kind.
 */
function* moves(graph: DependencyGraph, state: number, plan: Plan): Generator<number> {
  const { layers, must, rest } = plan;
  const mask = must | rest;
  if (layers === 1) {
    for (const [to] of graph.successors(state, mask)) yield to;
    return;
  }
  const cameByRw = state % 2 === 1;
  for (const [to, found] of graph.successors(state >> 1, mask)) {
    if ((found & ~rw) !== 0) yield to * 2;
    if ((found & rw) !== 0 && !cameByRw) yield to * 2 + 1;
  }
}

interface Trip {
  readonly from: number;
  readonly to: number;
  readonly plan: Plan;
}

/** Breadth-first search. Returns null if there is no path. */
function shortestPath(graph: DependencyGraph, { from, to, plan }: Trip): readonly number[] | null {
  const { layers } = plan;
  const within: Plan = { ...plan, must: 0 };
  const start = from * layers + (layers - 1);
  const goal = to * layers;
  const parents = new Map<number, number>([[start, -1]]);
  const queue = [start];
  for (let at = 0; at < queue.length; at++) {
    const state = queue[at] ?? 0;
    for (const next of moves(graph, state, within)) {
      if (parents.has(next)) continue;
      parents.set(next, state);
      if (next === goal) return pathTo(goal, parents).map((each) => Math.floor(each / layers));
      queue.push(next);
    }
  }
  return null;
}

function pathTo(goal: number, parents: ReadonlyMap<number, number>): readonly number[] {
  const path: number[] = [];
  for (let state = goal; state >= 0; state = parents.get(state) ?? -1) path.push(state);
  return path.reverse();
}
