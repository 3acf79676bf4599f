// The setting `latency`: `40ms` for all pairs of zones, `us-eu=40ms,us-ap=90ms` for single pairs, or both.

import { type Latencies, latencyMsBetween } from '../../core/model/latencies.ts';
import { limits } from '../../core/model/limits.ts';
import { argumentError } from '../errors.ts';
import { millisecondsIn } from '../units.ts';

/** Throws `invalid-argument` unless every pair of the zones gets exactly one latency that can work. */
export function parseLatencies(text: string, zones: readonly string[]): Latencies {
  const pairs = pairsOf(zones);
  const [example] = pairs;
  if (example === undefined)
    throw argumentError(
      'latency is the delay between zones, so it needs at least two of them',
      'add them: --zones us,eu,ap',
    );
  const hint = `use 40ms for all pairs of zones, or a list such as ${example.join('-')}=40ms`;
  const latencies = text.split(',').map((part) => {
    const at = part.indexOf('=');
    const link = at < 0 ? [] : parsePair(part.slice(0, at).trim(), pairs);
    return { zones: link, ms: parseLatency(part.slice(at + 1).trim(), hint) };
  });
  for (const [link, { length }] of Map.groupBy(latencies, (each) => each.zones.join('-')))
    if (length > 1)
      throw argumentError(
        `the latency ${link === '' ? 'for all zones' : link} is given twice`,
        'give it once; it applies in both directions',
      );
  const missing = missingLatencies(latencies, zones);
  if (missing.length === 0) return latencies;
  throw argumentError(
    `the latency is missing for ${missing.join(', ')}`,
    `add it, or one for all other pairs: ${text},40ms`,
  );
}

/** The pairs of these zones that have no latency, such as `us-eu`. */
export function missingLatencies(latencies: Latencies, zones: readonly string[]): string[] {
  return pairsOf(zones)
    .filter(([one, other]) => latencyMsBetween(latencies, one, other) === undefined)
    .map((pair) => pair.join('-'));
}

/** As `parseLatencies` takes them. */
export function formatLatencies(latencies: Latencies): string {
  return latencies
    .map(({ zones, ms }) => (zones.length === 0 ? `${ms}ms` : `${zones.join('-')}=${ms}ms`))
    .join();
}

/** Every pair of these zones with its latency. */
export function linksBetween(latencies: Latencies, zones: readonly string[]): Latencies {
  return pairsOf(zones).map((pair) => ({
    zones: pair,
    ms: latencyMsBetween(latencies, ...pair) ?? 0,
  }));
}

type Pair = readonly [string, string];

function pairsOf(zones: readonly string[]): Pair[] {
  const names = [...new Set(zones)];
  return names.flatMap((one, at) => names.slice(at + 1).map((other): Pair => [one, other]));
}

/** The names of zones may contain hyphens, so the text is compared with every pair. */
function parsePair(text: string, pairs: readonly Pair[]): Pair {
  const [pair, ...more] = pairs.filter(([a, b]) => text === `${a}-${b}` || text === `${b}-${a}`);
  if (pair !== undefined && more.length === 0) return pair;
  const named = JSON.stringify(text);
  if (pair !== undefined)
    throw argumentError(`${named} can mean several pairs of zones`, 'rename a zone');
  const known = pairs.map((each) => each.join('-'));
  throw argumentError(`${named} is not a pair of zones`, `use ${known.join(', ')}`);
}

function parseLatency(text: string, hint: string): number {
  const ms = millisecondsIn(text);
  if (!/s$/.test(text) || (ms === 0 && !/^0 ?m?s$/.test(text)))
    throw argumentError(`${JSON.stringify(text)} is not a latency`, hint);
  if (ms <= limits.latencyMsMax) return ms;
  throw argumentError(
    `with a latency of ${text}, requests that cross zones several times would time out`,
    `use at most ${limits.latencyMsMax}ms, which is one way; for longer delays, use the fault slow`,
  );
}
