// What the active faults do to the frames that one node sends to another.

import type { NodeId } from '../../core/model/ids.ts';
import type { MessageKind, OnLinks } from './fault.ts';
import type { NetworkEffect } from './kinds.ts';

export interface LinkState {
  /** All frames get lost. */
  readonly isCut: boolean;
  /** The frames are lost because the connection is broken, which both nodes notice. */
  readonly isBroken: boolean;
  readonly delayMs: number;
  readonly jitterMs: number;
  /** The fractions of frames that are lost, duplicated and reordered, from 0 to 1. */
  readonly loss: number;
  readonly dup: number;
  readonly reorder: number;
  /** Maximum additional delay of a reordered frame. */
  readonly windowMs: number;
  /** Messages that get lost. */
  readonly dropped: ReadonlySet<MessageKind>;
  /** The sender is corrupt: its frames may be changed (byzantine.ts). */
  readonly isForged: boolean;
}

export const healthyLink: LinkState = {
  isCut: false,
  isBroken: false,
  delayMs: 0,
  jitterMs: 0,
  loss: 0,
  dup: 0,
  reorder: 0,
  windowMs: 0,
  dropped: new Set(),
  isForged: false,
};

interface Direction {
  readonly from: NodeId;
  readonly to: NodeId;
}

/** Combines all effects. Returns `healthyLink` itself if there is none. */
export function linkState(effects: readonly NetworkEffect[], link: Direction): LinkState {
  return effects.reduce((state, effect) => withEffect(state, effect, link), healthyLink);
}

function withEffect(state: LinkState, effect: NetworkEffect, link: Direction): LinkState {
  switch (effect.kind) {
    case 'clients':
    case 'lose':
      return state;
    case 'corrupt':
      if (effect.node !== link.from || effect.how === 'wrong-value') return state;
      return effect.how === 'silent' ? { ...state, isCut: true } : { ...state, isForged: true };
    case 'partition':
    case 'isolate': {
      if (!cuts(effect, link)) return state;
      return { ...state, isCut: true, isBroken: state.isBroken || breaksConnections(effect) };
    }
    default:
      return isOnLinks(effect, link) ? disturbed(state, effect) : state;
  }
}

type LinkEffect = Extract<NetworkEffect, { from: unknown }>;

function disturbed(state: LinkState, effect: LinkEffect): LinkState {
  switch (effect.kind) {
    case 'slow':
      return {
        ...state,
        delayMs: state.delayMs + effect.delayMs,
        jitterMs: state.jitterMs + effect.jitterMs,
      };
    case 'flaky':
      return { ...state, loss: either(state.loss, effect.share) };
    case 'dup':
      return { ...state, dup: either(state.dup, effect.share) };
    case 'reorder':
      return {
        ...state,
        reorder: either(state.reorder, effect.share),
        windowMs: Math.max(state.windowMs, effect.windowMs),
      };
    case 'drop':
      return { ...state, dropped: new Set([...state.dropped, effect.message]) };
  }
}

type CutEffect = Extract<NetworkEffect, { breaks: boolean }>;

/** A connection cannot break in one direction only. */
function breaksConnections(effect: CutEffect): boolean {
  return effect.breaks && !(effect.kind === 'partition' && effect.oneWay);
}

function cuts(effect: CutEffect, { from, to }: Direction): boolean {
  if (effect.kind === 'isolate') return effect.node === from || effect.node === to;
  const { groups, oneWay } = effect;
  const groupsOf = (node: NodeId) => groups.filter((group) => group.includes(node));
  const own = groupsOf(from);
  const others = groupsOf(to);
  const isTogether =
    own.length + others.length === 0 || own.some((group) => others.includes(group));
  return !isTogether && (!oneWay || groups[0]?.includes(from) === true);
}

export function isOnLinks({ from, to, oneWay }: OnLinks, link: Direction): boolean {
  const leads = (a: NodeId, b: NodeId) => from.includes(a) && (to.length === 0 || to.includes(b));
  return leads(link.from, link.to) || (!oneWay && leads(link.to, link.from));
}

/** Probability that at least one of two independent events happens. */
function either(a: number, b: number): number {
  return 1 - (1 - a) * (1 - b);
}
