// The faults that the steps of a scenario start.

import type { NodeId } from '../../core/model/ids.ts';
import { type Corruption, clientWays } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import {
  clientStream,
  defaultDelayMs,
  expectNoSearch,
  flakyLinks,
  type SearchSettings,
  type StreamSettings,
  searchRule,
  slowLinks,
} from '../../foundation/faults/proxy/settings.ts';

export interface FaultOptions extends StreamSettings, SearchSettings {
  /** A delay, an offset or a pause, in milliseconds. */
  readonly by?: number;
  readonly share?: number;
  readonly oneWay?: boolean;
  /** How a corrupt node lies, or what its clients experience. */
  readonly how?: Corruption | ClientWay;
}

type ClientWay = (typeof scenarioClientWays)[number];

/** `readonly` is only for the Redis gateway, which scenarios do not have. */
export const scenarioClientWays = clientWays.filter((how) => how !== 'readonly');

const search = ['containing', 'times', 'before'] as const;
const chooses = ['as', 'of'] as const;

/** The verbs, each with its options. */
export const faultVerbs = {
  split: ['oneWay', ...chooses],
  partition: ['oneWay', ...chooses],
  isolate: chooses,
  slow: ['by', 'bandwidth', 'slice', 'connections', 'oneWay', ...chooses],
  flaky: ['share', 'afterBytes', 'halfOpen', 'connections', 'oneWay', ...search, ...chooses],
  clients: [
    'how',
    'by',
    'bandwidth',
    'slice',
    'afterBytes',
    'direction',
    'connections',
    ...search,
    ...chooses,
  ],
  corrupt: ['how', ...chooses],
  skew: ['by', ...chooses],
  'disk-slow': ['by', ...chooses],
  'lose-answers': chooses,
} as const;

const delayMsDefault = 100;
const shareDefault = 0.3;

/** Throws `usage` if the options do not fit together. */
export function effectsOf(
  { verb, options }: { readonly verb: keyof typeof faultVerbs; readonly options: FaultOptions },
  nodes: readonly NodeId[],
): readonly LiveEffect[] {
  const { by = delayMsDefault, oneWay = false, how } = options;
  const links = { from: nodes, to: [], oneWay };
  switch (verb) {
    case 'split':
    case 'partition':
      return [{ kind: 'partition', groups: [nodes], oneWay, breaks: false }];
    case 'slow':
      return [slowLinks(links, { ...options, delayMs: options.by })];
    case 'flaky':
      return [flakyLinks(links, options, shareDefault)];
    case 'isolate':
      return nodes.map((node) => ({ kind: 'isolate', node, breaks: true }));
    case 'corrupt':
      return nodes.map((node) => ({
        kind: 'corrupt',
        node,
        how: (how ?? 'wrong-value') as Corruption,
      }));
    case 'skew':
      return nodes.map((node) => ({ kind: 'skew', node, ms: by }));
    case 'disk-slow':
      return nodes.map((node) => ({ kind: 'disk-slow', node, delayMs: by }));
    case 'clients':
      return clientEffects(how as ClientWay, options, nodes);
    case 'lose-answers':
      return clientEffects('lose', {}, nodes);
  }
}

function clientEffects(
  how: ClientWay,
  options: FaultOptions,
  nodes: readonly NodeId[],
): readonly LiveEffect[] {
  if (how === 'lose' && options.containing !== undefined) return [searchRule(nodes, options)];
  expectNoSearch(options);
  const delayMs = how === 'slow' ? (options.by ?? defaultDelayMs(options)) : 0;
  const stream = clientStream(how, options);
  return nodes.map((node) => ({ kind: 'clients', node, how, delayMs, first: null, ...stream }));
}
