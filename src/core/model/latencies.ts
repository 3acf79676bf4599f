// The latencies between zones, which a cluster on one machine adds to its messages. They are chosen when the
// cluster is created, and are no fault.

/** Invariant: at most one entry for each pair of zones. */
export type Latencies = readonly {
  /** Two zones; or none, for all pairs that have no entry. */
  readonly zones: readonly string[];
  /** One way, and the same in both directions. */
  readonly ms: number;
}[];

/** Returns undefined if the latencies say nothing about this pair. */
export function latencyMsBetween(
  latencies: Latencies,
  one: string,
  other: string,
): number | undefined {
  if (one === other) return 0;
  const own = latencies.find(({ zones }) => zones.includes(one) && zones.includes(other));
  return (own ?? latencies.find(({ zones }) => zones.length === 0))?.ms;
}

/** The latency between two nodes, which is 0 unless the zones of both are known. */
export function latencyMsOfLink(
  latencies: Latencies,
  members: readonly { readonly node: string; readonly zone: string }[],
  link: { readonly from: string; readonly to: string },
): number {
  if (latencies.length === 0) return 0;
  const from = members.find(({ node }) => node === link.from);
  const to = members.find(({ node }) => node === link.to);
  return (from && to && latencyMsBetween(latencies, from.zone, to.zone)) ?? 0;
}

export function longestLatencyMs(latencies: Latencies = []): number {
  return Math.max(0, ...latencies.map(({ ms }) => ms));
}
