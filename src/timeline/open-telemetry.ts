// Operations as OpenTelemetry traces, in the JSON form of its protocol (OTLP 1.x): a span for the request,
// and one for each replica that stored its log entry.

import type { EntryEvent, OperationEvent } from '../database/events/node-events.ts';
import type { TimelineEvent } from './event.ts';

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue: string };
}

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly Attribute[];
  readonly status: { readonly code: number; readonly message?: string };
}

export interface TraceExport {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: readonly Attribute[] };
    readonly scopeSpans: readonly {
      readonly scope: { readonly name: string };
      readonly spans: readonly Span[];
    }[];
  }[];
}

/** These numbers are defined by OTLP. */
const kinds = { internal: 1, server: 2 } as const;
const statuses = { ok: 1, error: 2 } as const;

/** Converts operations to traces. Their ids include the time, so that they differ between exports. */
export function tracesOf(events: readonly TimelineEvent[]): TraceExport {
  const opening = events.find((event) => event.kind === 'opening');
  const writer = new SpanWriter(opening?.epochMs ?? 0);
  const entries = entriesByPosition(events);
  for (const event of events) {
    if (event.kind !== 'operation' || event.node === null) continue;
    writer.addOperation(event, event.node);
    const stored = event.index === null ? [] : (entries.get(positionOf(event)) ?? []);
    for (const entry of stored) writer.addEntry(entry, event.t);
  }
  return {
    resourceSpans: [...writer.spans].map(([node, spans]) => ({
      resource: {
        attributes: [
          attribute('service.name', 'dsys'),
          attribute('service.namespace', opening?.cluster ?? 'dsys'),
          attribute('service.instance.id', node),
        ],
      },
      scopeSpans: [{ scope: { name: 'dsys' }, spans }],
    })),
  };
}

class SpanWriter {
  readonly spans = new Map<string, Span[]>();
  readonly #epochMs: number;
  #count = 0;
  #trace = '';
  #parent = '';

  constructor(epochMs: number) {
    this.#epochMs = epochMs;
  }

  addOperation(operation: OperationEvent, node: string): void {
    const { t, ms, what, keys, level, client, outcome, why } = operation;
    const micros = Math.round((this.#epochMs + t - ms) * 1000);
    this.#trace = hexadecimal(micros, 16) + hexadecimal(this.#count + 1, 16);
    this.#parent = hexadecimal(this.#count + 1, 16);
    const attributes = [
      attribute('db.system.name', 'dsys'),
      attribute('db.operation.name', what),
      attribute('dsys.keys', keys.join(' ')),
      attribute('dsys.client', client),
      ...(level === null ? [] : [attribute('dsys.consistency', level)]),
    ];
    const status =
      outcome === 'ok'
        ? { code: statuses.ok }
        : { code: statuses.error, message: `${outcome}: ${why}` };
    this.#add(node, { name: what, kind: kinds.server, from: t - ms, to: t, attributes, status });
  }

  /** Adds a span from when the replica stored the entry until the client got its response. */
  addEntry({ node, group, index, t }: EntryEvent, answeredAt: number): void {
    const attributes = [
      attribute('dsys.partition', String(group)),
      attribute('dsys.index', String(index)),
    ];
    const times = { from: t, to: Math.max(t, answeredAt) };
    const status = { code: statuses.ok };
    this.#add(node, { name: 'replicate', kind: kinds.internal, ...times, attributes, status });
  }

  #add(
    node: string,
    span: Pick<Span, 'name' | 'kind' | 'attributes' | 'status'> & {
      readonly from: number;
      readonly to: number;
    },
  ): void {
    this.#count += 1;
    const spanId = hexadecimal(this.#count, 16);
    const { from, to, ...facts } = span;
    const spans = this.spans.get(node) ?? [];
    this.spans.set(node, spans);
    spans.push({
      traceId: this.#trace,
      spanId,
      ...(spanId === this.#parent ? {} : { parentSpanId: this.#parent }),
      ...facts,
      startTimeUnixNano: this.#nanoseconds(from),
      endTimeUnixNano: this.#nanoseconds(to),
    });
  }

  #nanoseconds(t: number): string {
    return String(BigInt(Math.round((this.#epochMs + t) * 1000)) * 1000n);
  }
}

/** The entries of a key's versions, from all replicas. */
function entriesByPosition(
  events: readonly TimelineEvent[],
): ReadonlyMap<string, readonly EntryEvent[]> {
  const entries = events.filter((event) => event.kind === 'entry');
  return Map.groupBy(entries, positionOf);
}

function positionOf({
  keys,
  client,
  index,
}: Pick<EntryEvent, 'keys' | 'client' | 'index'> | OperationEvent): string {
  return `${client} ${index} ${keys.join(' ')}`;
}

function attribute(key: string, stringValue: string): Attribute {
  return { key, value: { stringValue } };
}

function hexadecimal(number: number, digits: number): string {
  return number.toString(16).padStart(digits, '0');
}
