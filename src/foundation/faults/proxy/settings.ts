// Validates the settings of stream faults that come from commands, tests and scenarios, and creates the
// faults. Errors refer to the settings by their flag names.

import { randomUUID } from 'node:crypto';
import type { NodeId } from '../../../core/model/ids.ts';
import { usageError } from '../../errors.ts';
import { bytesIn } from '../../units.ts';
import {
  type ClientFault,
  type ConnectionChoice,
  containingCharsMax,
  type LossRule,
  lossesMax,
  type OnLinks,
  type StreamOptions,
  streamDirections,
} from '../fault.ts';
import type { LiveEffect } from '../kinds.ts';

/** Sizes are bytes, or texts such as `10KB`. */
export interface StreamSettings {
  readonly bandwidth?: string | number | undefined;
  readonly slice?: string | number | undefined;
  readonly afterBytes?: string | number | undefined;
  readonly halfOpen?: boolean | undefined;
  readonly direction?: string | undefined;
  /** A number, a share such as `30%`, or `open`. */
  readonly connections?: string | number | undefined;
}

export interface SearchSettings {
  readonly containing?: string | undefined;
  readonly times?: number | undefined;
  readonly before?: boolean | undefined;
}

type Setting = keyof StreamSettings;

const flags: Readonly<Record<Setting, string>> = {
  bandwidth: '--bandwidth',
  slice: '--slice',
  afterBytes: '--after-bytes',
  halfOpen: '--half-open',
  direction: '--direction',
  connections: '--connections',
};

const settingsOfClients: Readonly<Record<ClientFault['how'], readonly Setting[]>> = {
  refuse: ['connections'],
  reset: ['afterBytes', 'direction', 'connections'],
  ignore: ['afterBytes', 'connections'],
  lose: ['afterBytes', 'connections'],
  slow: ['bandwidth', 'slice', 'direction', 'connections'],
  'half-open': ['direction', 'connections'],
  readonly: [],
};

const delayMsDefault = 100;

/** The delay of a `slow` fault for which the user gave no delay. */
export function defaultDelayMs({ bandwidth, slice }: StreamSettings): number {
  return (bandwidth ?? slice) === undefined ? delayMsDefault : 0;
}

/** Builds the `stream` field of a `clients` fault, if the settings require one. */
export function clientStream(
  how: ClientFault['how'],
  settings: StreamSettings,
): { readonly stream?: StreamOptions } {
  const options = optionsOf(how, settings, settingsOfClients[how]);
  if (how === 'half-open' && options.direction === 'both')
    throw usageError(
      'only one side of a connection can stay half-open',
      'use requests or responses',
    );
  const countsBytes =
    (options.bytesPerSecond ?? options.sliceBytes ?? options.afterBytes) !== undefined;
  const isBoth = countsBytes && settingsOfClients[how].includes('direction');
  const stream: StreamOptions = isBoth ? { direction: 'both', ...options } : options;
  return how === 'half-open' ? { stream } : fieldOf(stream);
}

export function slowLinks(
  links: OnLinks,
  settings: StreamSettings & {
    readonly delayMs?: number | undefined;
    readonly jitterMs?: number | undefined;
  },
): LiveEffect {
  const { delayMs = defaultDelayMs(settings), jitterMs = 0 } = settings;
  const stream = optionsOf('slow', settings, ['bandwidth', 'slice', 'connections']);
  return { kind: 'slow', ...links, delayMs, jitterMs, ...fieldOf(stream) };
}

/**
 * Builds a `flaky` fault. `shareDefault` applies if the settings give neither a share nor another way to
 * fail.
 */
export function flakyLinks(
  links: OnLinks,
  settings: StreamSettings & SearchSettings & { readonly share?: number | undefined },
  shareDefault: number,
): LiveEffect {
  const { share, afterBytes, halfOpen, containing } = settings;
  const ways = Object.entries({
    'a share': share,
    [flags.afterBytes]: afterBytes,
    [flags.halfOpen]: halfOpen,
    '--containing': containing,
  }).flatMap(([name, value]) => (isGiven(value) ? [name] : []));
  if (ways.length > 1)
    throw usageError(`${ways[1]} cannot be used with ${ways[0]}`, 'start one fault for each');
  if (containing !== undefined) return onLinks(searchRule([], settings), links);
  expectNoSearch(settings);
  const stream = optionsOf('flaky', settings, ['afterBytes', 'halfOpen', 'connections']);
  const lost = share ?? (ways.length === 0 ? shareDefault : 0);
  return { kind: 'flaky', ...links, share: lost, ...fieldOf(stream) };
}

/**
 * Builds a rule that loses the response to client requests that contain a text. Empty `nodes` means all
 * nodes.
 */
export function searchRule(
  nodes: readonly NodeId[],
  settings: StreamSettings & SearchSettings,
): LossRule {
  const { containing = '', times = 1, before = false } = settings;
  expectNoStream('--containing', settings);
  if (containing === '' || containing.length > containingCharsMax)
    throw usageError(
      `--containing needs a text of 1 to ${containingCharsMax} characters`,
      'for example: --containing COMMIT',
    );
  expectLosses(times);
  const tally = randomUUID();
  return { kind: 'lose', nodes, key: '*', operation: null, times, before, tally, containing };
}

/** Makes the rule apply to requests between nodes on these links, instead of client requests. */
export function onLinks(rule: LossRule, links: OnLinks): LossRule {
  return { ...rule, nodes: [...new Set([...links.from, ...links.to])], links };
}

export function expectLosses(times: number): void {
  if (!Number.isInteger(times) || times < 1 || times > lossesMax)
    throw usageError(
      `a response cannot be lost ${times} times`,
      `use a whole number from 1 to ${lossesMax}`,
    );
}

export function expectNoSearch({ containing, times, before }: SearchSettings): void {
  if (containing !== undefined)
    throw usageError('--containing can only be used with lose', 'leave it out');
  if (times !== undefined || before)
    throw usageError(
      `${before ? '--before' : '--times'} needs --containing`,
      'add --containing TEXT',
    );
}

/** Throws if any stream setting is given. `owner` is the flag that cannot be combined with them. */
export function expectNoStream(owner: string, settings: StreamSettings): void {
  optionsOf(owner, settings, []);
}

function fieldOf(stream: StreamOptions): { readonly stream?: StreamOptions } {
  return Object.keys(stream).length === 0 ? {} : { stream };
}

function isGiven(value: unknown): boolean {
  return value !== undefined && value !== false;
}

function optionsOf(
  owner: string,
  settings: StreamSettings,
  allowed: readonly Setting[],
): StreamOptions {
  for (const name of Object.keys(flags) as Setting[])
    if (isGiven(settings[name]) && !allowed.includes(name))
      throw usageError(
        `${flags[name]} cannot be used with ${owner}`,
        allowed.length === 0
          ? 'leave it out'
          : `${owner} takes ${allowed.map((each) => flags[each]).join(', ')}`,
      );
  const { bandwidth, slice, afterBytes, halfOpen, direction, connections } = settings;
  return {
    ...(bandwidth !== undefined && { bytesPerSecond: bytesOf(bandwidth, 'bandwidth') }),
    ...(slice !== undefined && { sliceBytes: bytesOf(slice, 'slice') }),
    ...(afterBytes !== undefined && { afterBytes: bytesOf(afterBytes, 'afterBytes') }),
    ...(halfOpen && { isHalfOpen: true }),
    ...(direction !== undefined && { direction: directionOf(direction) }),
    ...(connections !== undefined && { connections: choiceOf(connections) }),
  };
}

function bytesOf(given: string | number, setting: 'bandwidth' | 'slice' | 'afterBytes'): number {
  const per = setting === 'bandwidth' ? '/s' : '';
  const bytes = bytesIn(String(given).replace(new RegExp(`${per}$`), ''));
  if (Number.isSafeInteger(bytes) && bytes >= (setting === 'afterBytes' ? 0 : 1)) return bytes;
  throw usageError(
    `${JSON.stringify(given)} is not a valid value for ${flags[setting]}`,
    `use a number of bytes, such as 16B${per}, 10KB${per} or 1MiB${per}`,
  );
}

function directionOf(given: string): NonNullable<StreamOptions['direction']> {
  const direction = streamDirections.find((each) => each === given);
  if (direction !== undefined) return direction;
  throw usageError(
    `${JSON.stringify(given)} is not a direction`,
    `use ${streamDirections.join(', ')}`,
  );
}

function choiceOf(given: string | number): ConnectionChoice {
  const text = String(given);
  if (text === 'open') return { kind: 'open' };
  if (/^[1-9]\d{0,8}$/.test(text)) return { kind: 'first', count: Number(text) };
  const share = /^\d+(\.\d+)?%$/.test(text) ? Number(text.slice(0, -1)) / 100 : 0;
  if (share > 0 && share <= 1) return { kind: 'share', share };
  throw usageError(
    `${JSON.stringify(given)} is not a valid value for ${flags.connections}`,
    'use a number such as 3, a share such as 30%, or open',
  );
}
