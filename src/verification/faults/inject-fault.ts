// Starts and ends one fault on a live or simulated system, and counts the faults that took effect.

import { countsOf } from '../checkers/evidence.ts';
import { type SystemUnderTest, tookEffect } from '../system-under-test.ts';
import { type ClusterEffect, isProcessEffect } from './planned-fault.ts';

/** Ends the fault, and starts the nodes that it has stopped. */
export type EndFault = () => Promise<void>;

/**
 * Starts a fault, and resolves when it is in effect. After `limitMs`, a link or disk fault ends by itself.
 */
export async function injectFault(
  system: SystemUnderTest,
  effect: ClusterEffect,
  limitMs?: number,
): Promise<EndFault> {
  if (isProcessEffect(effect)) {
    const { kind, node } = effect;
    await system.act(kind, node);
    if (kind === 'restart') return async () => undefined;
    return () => system.act(kind === 'kill' ? 'start' : 'resume', node);
  }
  const end = await system.inject(effect, limitMs);
  if (effect.kind !== 'disk-full') return end;
  return async () => {
    await end();
    await system.act('start', 'all');
  };
}

/** How many faults of each kind were started, and how many of them took effect. */
export type FaultCounts = Readonly<
  Record<'injected' | 'effective', Readonly<Record<string, number>>>
>;

export type InjectedEffect = ClusterEffect | { readonly kind: 'power-cut' };

/** Counts the injected faults and those that took effect. An action on a process always does. */
export function countFaults(system: SystemUnderTest, all: readonly InjectedEffect[]): FaultCounts {
  const hit = all.filter(
    (effect) =>
      effect.kind === 'power-cut' || isProcessEffect(effect) || tookEffect(system, effect),
  );
  const count = (effects: readonly InjectedEffect[]) => countsOf(effects.map(({ kind }) => kind));
  return { injected: count(all), effective: count(hit) };
}
