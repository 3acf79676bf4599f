// Cuts the power of a node in the middle of an event. A node that responds first and saves afterwards does
// both in one event, so a cut between two events would never lose what it has confirmed.

import type {
  DiskEffect,
  DiskMoment,
  PlannedFault,
} from '../../../verification/faults/planned-fault.ts';
import { changesDisk, type FileOperation } from '../../../verification/trace/file-operation.ts';

export type InsideCut = PlannedFault & {
  readonly effect: DiskEffect & { readonly inside: DiskMoment };
};

export function isInsideCut(fault: PlannedFault): fault is InsideCut {
  return fault.effect.kind === 'disk' && fault.effect.inside !== undefined;
}

export class InsideCuts {
  /** The cut points that the nodes have reached in this run. */
  readonly #reached = new Set<DiskMoment['afterSending']>();
  /** The pending cut of each node. A later cut replaces one that has not fired yet. */
  readonly #armed = new Map<string, InsideCut>();
  /** The types of the messages that have been sent in the current event. */
  #sent: string[] = [];

  get moments(): readonly DiskMoment[] {
    return [...this.#reached].map((afterSending) => ({ afterSending }));
  }

  /** The type of the last message of the current event. */
  get lastSent(): string | null {
    return this.#sent.at(-1) ?? null;
  }

  arm(cut: InsideCut): void {
    this.#armed.set(cut.effect.node, cut);
  }

  onTurn(): void {
    if (this.#sent.length > 0) this.#sent = [];
  }

  onMessage(type: string): void {
    this.#sent.push(type);
  }

  /** Called before a file operation. Returns the pending cut that should fire here, if any. */
  take(node: string, { method }: FileOperation): InsideCut | null {
    if (!changesDisk(method)) return null;
    const moments: readonly DiskMoment['afterSending'][] =
      method === 'fsync' ? [...this.#sent, null] : this.#sent;
    for (const moment of moments) this.#reached.add(moment);
    const cut = this.#armed.get(node);
    if (cut === undefined || !moments.includes(cut.effect.inside.afterSending)) return null;
    this.#armed.delete(node);
    return cut;
  }
}
