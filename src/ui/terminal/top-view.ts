// The screen of `dsys top`: nodes with their throughput, active faults, the hottest partitions, and
// the latest events.

import type { RateEvent, Role } from '../../database/events/node-events.ts';
import type { Health } from '../../database/status/health.ts';
import { count, cutToWidth } from '../../foundation/phrases.ts';
import { wrapWords } from '../../foundation/wrapping.ts';
import { ClusterState, type ObservedNode } from '../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { EventFormatter, type EventLine } from '../../timeline/format-event.ts';
import {
  describeLoad,
  formatRate,
  formatShare,
  type HotPartition,
  hotPartitions,
} from '../../timeline/load.ts';
import { bar, healthText, type Palette, sparkline } from './text.ts';

export interface TopScreen {
  readonly columns: number;
  readonly rows: number;
  /** The current time on the timeline. */
  readonly now: number;
  readonly palette: Palette;
}

export interface NodeSummary {
  readonly name: string;
  readonly state: string;
  readonly role: Role | null;
  readonly term: number | null;
  /** The number of partitions that the node leads. */
  readonly leads: number;
  readonly operationsPerSecond: number;
  readonly failedPerSecond: number;
  readonly p99Ms: number | null;
}

const keptLines = 100;
const keptMs = 120_000;
const secondMs = 1000;
/**
 * How far the display lags behind. Nodes report their rates several times a second, and the delay lets all
 * reports for the last second arrive.
 */
const delayMs = 500;
const faultsShown = 3;
/** The hottest partitions leave this many rows for the latest events. */
const eventRowsMin = 3;

export class TopView {
  readonly #clusterState = new ClusterState();
  readonly #formatter = new EventFormatter();
  #lines: EventLine[] = [];
  #rates: RateEvent[] = [];

  apply(events: readonly TimelineEvent[]): void {
    for (const event of events) {
      const line = this.#formatter.describe(event, this.#clusterState);
      if (line !== null) this.#lines.push(line);
      if (event.kind === 'rate') this.#rates.push(event);
      this.#clusterState.apply(event);
    }
    this.#lines = this.#lines.slice(-keptLines);
    this.#rates = this.#rates.filter(({ t }) => t >= this.#clusterState.t - keptMs);
  }

  get health(): Health | null {
    return this.#clusterState.health?.health ?? null;
  }

  get hotPartitions(): readonly HotPartition[] {
    return hotPartitions(this.#clusterState);
  }

  nodes(now: number): readonly NodeSummary[] {
    return this.#clusterState.sortedNodes.map((node) => this.#summaryOf(node, now));
  }

  /** At most `rows` lines of at most `columns` characters. */
  draw(screen: TopScreen): readonly string[] {
    const { rows, columns, palette } = screen;
    const faults = [...this.#clusterState.faults.values()].map(({ id, text }) => `${id} ${text}`);
    const more = faults.length - faultsShown;
    const shown = more > 0 ? [...faults.slice(0, faultsShown - 1), `… ${more + 1} more`] : faults;
    const above = [
      ...this.#headLines(screen),
      ...this.#nodeLines(screen),
      ...this.#gatewayLines(),
      ...shown.map((text, at) => `${at === 0 ? 'FAULTS' : '      '} ${text}`.slice(0, columns)),
      '',
    ].slice(0, rows - 1);
    above.push(...this.#loadLines(rows - above.length - 1 - eventRowsMin, columns));
    const room = rows - above.length - 1;
    const latest = room > 0 ? this.#lines.slice(-room) : [];
    return [
      ...above,
      ...latest.map(({ t, text }) => `${this.#timeOf(t)}  ${text}`.slice(0, columns)),
      palette.dim('q ends it'),
    ];
  }

  #headLines({ palette, columns: width }: TopScreen): readonly string[] {
    const { bold, red } = palette;
    const { opening, nodes, words, isForeign, leaders, health } = this.#clusterState;
    const leader = this.#clusterState.leaderOf(0);
    const leading =
      leader === null
        ? red(`no ${words.leader}`)
        : `${words.leader} ${leader.node} (${words.term} ${leader.term})`;
    const claims = leaders.length === 0 ? '' : `leader ${leaders.join(', ')}`;
    const title = `${bold(opening?.cluster ?? '')}  ${count(nodes.size, 'node')}`;
    const data = health === null ? '' : healthText(health, palette);
    const lines = isForeign ? [`${title}  ${claims}`] : [`${title}  ${data}`, leading];
    return lines.flatMap((line) => wrapWords(line.trimEnd(), { width }).split('\n'));
  }

  #nodeLines(screen: TopScreen): readonly string[] {
    const { now, columns, rows, palette } = screen;
    const others = 7 + this.#headLines(screen).length + this.#gatewayLines().length;
    const nodes = this.nodes(now).slice(0, Math.max(1, rows - others));
    const hidden = this.#clusterState.nodes.size - nodes.length;
    const longest = Math.max(...nodes.map((node) => node.name.length));
    const name = Math.max(4, Math.min(longest, Math.max(8, columns - 57))) + 2;
    const seconds = Math.max(0, Math.min(60, columns - name - 60));
    const histories = nodes.map((node) => this.#history(node.name, seconds, now));
    const max = Math.max(...histories.flat(), 1);
    const { words } = this.#clusterState;
    const term = words.term.toUpperCase();
    return [
      `${'NODE'.padEnd(name)}STATE        ROLE           ${term}  LEADS   OPS/S  P99 MS`,
      ...nodes.map((node, at) => {
        const { state, term, leads, operationsPerSecond, p99Ms } = node;
        const role = node.role === null ? '-' : words[node.role];
        const paint = state === 'up' ? palette.green : palette.red;
        const facts = [
          cutToWidth(node.name, name - 2).padEnd(name) + paint(state.padEnd(13)) + role.padEnd(13),
          String(term ?? '-').padStart(6),
          String(leads).padStart(7),
          Math.round(operationsPerSecond).toLocaleString('en').padStart(8),
          (p99Ms === null ? '-' : p99Ms.toFixed(1)).padStart(8),
        ];
        return `${facts.join('')}  ${sparkline(histories[at] ?? [], max)}`.trimEnd();
      }),
      ...(hidden > 0 ? [`… ${count(hidden, 'more node')}`] : []),
    ];
  }

  /** At most `rows` lines, and none if no request was observed. */
  #loadLines(rows: number, columns: number): readonly string[] {
    const { load } = this.#clusterState;
    const note = load !== null && load.unobserved.length > 0 ? [describeLoad(load)] : [];
    const shown = this.hotPartitions.slice(0, Math.max(0, rows - 2 - note.length));
    if (shown.length === 0) return [];
    const name = Math.min(16, Math.max(6, ...shown.map(({ leader }) => leader?.length ?? 0)));
    const lines = shown.map(({ id, leader, reads, writes, share }) =>
      [
        String(id).padEnd(15) + cutToWidth(leader ?? '-', name).padEnd(name),
        formatRate(reads).padStart(9),
        formatRate(writes).padStart(10),
        `${formatShare(share).padStart(8)}  ${bar(share, 1, 20)}`,
      ].join(''),
    );
    const heading = `HOT PARTITION  ${'LEADER'.padEnd(name)}  READS/S  WRITES/S   SHARE`;
    return [heading, ...lines, ...note, ''].map((line) => line.slice(0, columns));
  }

  #gatewayLines(): readonly string[] {
    const { gateway } = this.#clusterState;
    return gateway === null ? [] : [`REDIS  ${gateway.address}  ${gateway.condition}`];
  }

  #summaryOf({ name, condition, replicas }: ObservedNode, now: number): NodeSummary {
    const control = replicas.get(0);
    const recent = this.#ratesOf(name, now - delayMs - secondMs, now - delayMs);
    const sum = (value: (rate: RateEvent) => number): number =>
      recent.reduce((total, rate) => total + value(rate), 0);
    return {
      name,
      state: condition,
      role: control?.role ?? null,
      term: this.#clusterState.isForeign ? null : (control?.term ?? null),
      leads: [...replicas].filter(([group, { role }]) => group > 0 && role === 'leader').length,
      operationsPerSecond: sum(({ done }) => done),
      failedPerSecond: sum(({ failed }) => failed),
      p99Ms: recent.length === 0 ? null : Math.max(...recent.map(({ p99 }) => p99 ?? 0)),
    };
  }

  #ratesOf(node: string, from: number, until: number): readonly RateEvent[] {
    return this.#rates.filter((rate) => rate.node === node && rate.t > from && rate.t <= until);
  }

  /** Returns the number of operations in each of the last seconds, oldest first. */
  #history(node: string, seconds: number, now: number): readonly number[] {
    const counts = new Array<number>(seconds).fill(0);
    for (const { t, done } of this.#ratesOf(node, now - seconds * secondMs, now)) {
      const at = seconds - 1 - Math.floor((now - t) / secondMs);
      counts[at] = (counts[at] ?? 0) + done;
    }
    return counts;
  }

  #timeOf(t: number): string {
    const date = new Date((this.#clusterState.opening?.epochMs ?? 0) + t);
    return date.toTimeString().slice(0, 8);
  }
}
