// Describes faults in a few words, for lists of faults, events and traces.

import { limits } from '../../core/model/limits.ts';
import { count, percentOf } from '../phrases.ts';
import { formatSize, timeOf } from '../units.ts';
import {
  type Configure,
  durationOf,
  type Effect,
  type Fault,
  type LossRule,
  type OnLinks,
  type StreamOptions,
} from './fault.ts';

/**
 * Describes a fault in the words of the command that starts it, for example `split node1 | node2 node3,
 * connections break, 1.2 s`.
 */
export function describeFault(fault: Fault): string {
  const ticks = durationOf(fault);
  const duration = ticks > 0 && Number.isFinite(ticks) ? `, ${timeOf(ticks * limits.tickMs)}` : '';
  return `${describeEffect(fault)}${duration}`;
}

export function describeEffect(effect: Effect): string {
  switch (effect.kind) {
    case 'kill':
    case 'restart':
    case 'pause':
    case 'wipe':
    case 'slow':
    case 'flaky':
    case 'dup':
    case 'reorder':
    case 'corrupt':
    case 'skew':
      return `${effect.kind} ${scopeOf(effect)}`;
    case 'restore':
      return `put back an old copy of the data directory of ${effect.node}`;
    case 'power-cut':
      return `cut the power of ${effect.node} (${effect.tornBytes} bytes of its last write survive)`;
    case 'partition': {
      const groups = groupsText(effect.groups);
      const way = effect.oneWay ? ', one way' : '';
      return `split ${groups}${way}${effect.breaks && !effect.oneWay ? breaks : ''}`;
    }
    case 'isolate':
      return `isolate ${effect.node}${effect.breaks ? breaks : ''}`;
    case 'drop':
      return `drop ${effect.message} ${linksOf(effect)}`;
    case 'clients':
      return `clients ${clientsOf(effect)}`;
    case 'lose':
      return `${effect.links ? `flaky ${linksOf(effect.links)}, lose` : 'clients lose'} ${lossOf(effect)}`;
    case 'clock-jump':
      return `skew ${effect.node} ${offsetOf(effect.ms)} for good`;
    case 'disk-slow':
      return `disk slow ${scopeOf(effect)}`;
    case 'disk-full':
      return `disk full ${effect.node}`;
    case 'disk-failing':
      return `break the disk of ${effect.node}`;
    case 'bit-flip':
      return `kill ${effect.node} and flip a bit of its ${effect.where}`;
    case 'foreign-frame':
      return `send ${effect.to} a frame of another ${effect.stranger} as ${effect.from}`;
    case 'garbage-frame':
      return `send ${effect.to} ${contents[effect.content]} as ${effect.from}`;
    case 'join':
      return `add ${effect.node}${effect.zone === '' ? '' : ` in zone ${effect.zone}`}${othersOf(effect)}`;
    case 'leave':
      return `remove ${effect.node}${othersOf(effect)}${effect.force ? ', forced' : ''}`;
    case 'replace':
      return `replace ${effect.node}`;
    case 'configure':
      return `set ${settingsOf(effect)}`;
    case 'revive':
      return `start the removed ${effect.node} again`;
  }
}

/** Lists the groups of a split. If they overlap, lists the links that are cut, which is easier to read. */
function groupsText(groups: readonly (readonly string[])[]): string {
  const nodes = [...new Set(groups.flat())];
  if (nodes.length === groups.flat().length)
    return groups.map((each) => each.join(' ')).join(' | ');
  const isCut = (a: string, b: string) =>
    !groups.some((each) => each.includes(a) && each.includes(b));
  const cuts = nodes.flatMap((a, at) =>
    nodes.slice(at + 1).flatMap((b) => (isCut(a, b) ? `${a} and ${b}` : [])),
  );
  const more = cuts.length > 3 ? ` and ${cuts.length - 3} more pairs` : '';
  return `so that ${cuts.slice(0, 3).join(', ') || 'no nodes'}${more} cannot reach each other`;
}

/** Describes where a fault acts and how strong it is, for example `node1–node2 100 ms`. */
export function scopeOf(effect: MeasuredEffect): string {
  switch (effect.kind) {
    case 'slow':
      return (
        linksOf(effect) +
        amountsOf(effect.delayMs + effect.jitterMs, delayOf(effect), effect.stream)
      );
    case 'flaky':
      return linksOf(effect) + amountsOf(effect.share, percentOf(effect.share), effect.stream);
    case 'dup':
      return `${linksOf(effect)} ${percentOf(effect.share)}`;
    case 'reorder':
      return `${linksOf(effect)} ${percentOf(effect.share)} within ${timeOf(effect.windowMs)}`;
    case 'corrupt':
      return `${effect.node} (${effect.how})`;
    case 'skew':
      return `${effect.node} ${offsetOf(effect.ms)}`;
    case 'disk-slow':
      return `${effect.node} ${timeOf(effect.delayMs)}`;
    default:
      return effect.node;
  }
}

type MeasuredEffect = Extract<
  Effect,
  {
    kind:
      | ('kill' | 'restart' | 'pause' | 'wipe' | 'corrupt' | 'skew' | 'disk-slow' | 'disk-full')
      | ('slow' | 'flaky' | 'dup' | 'reorder');
  }
>;

const breaks = ', connections break';
const contents = { noise: 'random bytes', flipped: 'a damaged frame' } as const;

function othersOf({ others }: { readonly others?: readonly string[] }): string {
  return others === undefined ? '' : ` together with ${others.join(', ')}`;
}

function settingsOf({
  replicationFactor,
  deadNodeTimeoutMs,
  leaders,
}: Omit<Configure, 'at'>): string {
  const factor = replicationFactor === null ? [] : [`replication factor ${replicationFactor}`];
  const timeout = deadNodeTimeoutMs === null ? [] : [`dead node timeout ${deadNodeTimeoutMs} ms`];
  return (
    [...factor, ...timeout, ...(leaders ? [`leaders ${leaders}`] : [])].join(', ') || 'nothing'
  );
}

/** For example `node1`, `node1–node2` or `node1→node2,node3`. */
function linksOf({ from, to, oneWay }: OnLinks): string {
  const others = to.length === 0 ? (oneWay ? 'all' : '') : to.join(',');
  return others === '' ? from.join(',') : `${from.join(',')}${oneWay ? '→' : '–'}${others}`;
}

function lossOf({ nodes, key, operation, times, before, containing, links }: LossRule): string {
  const what = count(times, before ? 'request' : 'response');
  const which =
    containing === undefined
      ? `${operation ?? 'write'} ${key}`
      : `${before ? '' : 'to a request '}containing ${JSON.stringify(containing)}`;
  return `${what} (${which})${nodes.length === 0 || links ? '' : ` at ${nodes}`}`;
}

function clientsOf(effect: Extract<Effect, { kind: 'clients' }>): string {
  const { how, node, delayMs, first, after, stream } = effect;
  const amounts = amountsOf(delayMs, how === 'slow' ? timeOf(delayMs) : '', stream);
  const count = first === null ? '' : ` (first ${first})`;
  return `${how} ${node}${after ? ' after the command' : amounts}${count}`;
}

/** For example ` 100 ms, 10 KB/s (responses)`. An amount of 0 is omitted if there are stream options. */
function amountsOf(amount: number, text: string, stream: StreamOptions | undefined): string {
  const { bytesPerSecond, sliceBytes, afterBytes, isHalfOpen, direction, connections } =
    stream ?? {};
  const parts = [
    (amount > 0 || stream === undefined) && text,
    bytesPerSecond !== undefined && `${formatSize(bytesPerSecond)}/s`,
    sliceBytes !== undefined && `in slices of ${formatSize(sliceBytes)}`,
    afterBytes !== undefined && `after ${formatSize(afterBytes)}`,
    isHalfOpen && 'half-open',
  ].filter(Boolean);
  const scope = [
    direction === 'both' ? 'both directions' : direction,
    connections?.kind === 'open' && 'open connections',
    connections?.kind === 'share' && `${percentOf(connections.share)} of connections`,
    connections?.kind === 'first' &&
      (connections.count === 1 ? 'first connection' : `first ${connections.count} connections`),
  ].filter(Boolean);
  const amounts = parts.length > 0 ? ` ${parts.join(', ')}` : '';
  return scope.length > 0 ? `${amounts} (${scope.join(', ')})` : amounts;
}

/** For example `100 ms to 120 ms`. */
function delayOf({ delayMs, jitterMs }: Extract<Effect, { kind: 'slow' }>): string {
  return `${timeOf(delayMs)}${jitterMs === 0 ? '' : ` to ${timeOf(delayMs + jitterMs)}`}`;
}

export function offsetOf(ms: number): string {
  return `${ms < 0 ? '-' : '+'}${timeOf(Math.abs(ms))}`;
}
