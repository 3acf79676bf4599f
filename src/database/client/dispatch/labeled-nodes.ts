// Sends requests with `via: 'zone=eu'`. Like a client in that zone, it stays with one of the nodes that have
// the label: the one that has responded first. When that fails, it looks for another one.

import { DsysError } from '../../../foundation/errors.ts';
import { expectLabel, type NodeSets } from '../../../foundation/home/labels.ts';

type Send<Result> = (through: { via: string; timeoutMs: number }) => Promise<Result>;

interface LabeledNodesOptions {
  readonly readLabels: (timeoutMs: number) => Promise<NodeSets>;
  /** Sends a query that the node answers by itself. */
  readonly probe: Send<unknown>;
  readonly nowMs: () => number;
}

/** The labels are read again after this time, because a name may come back with another label. */
const recheckMs = 1000;
const probeMsMax = 1000;

export class LabeledNodes {
  readonly #options: LabeledNodesOptions;
  /** The node that is in use for each label. */
  readonly #current = new Map<string, { readonly node: string; readonly checkedAt: number }>();

  constructor(options: LabeledNodesOptions) {
    this.#options = options;
  }

  async send<Result>(label: string, timeoutMs: number, send: Send<Result>): Promise<Result> {
    const { nowMs, readLabels } = this.#options;
    const deadline = nowMs() + timeoutMs;
    const leftMs = () => Math.max(1, deadline - nowMs());
    const failures = new Map<string, DsysError>();
    for (;;) {
      const known = this.#current.get(label);
      const isFresh =
        known !== undefined && nowMs() - known.checkedAt < recheckMs && failures.size === 0;
      const nodes = isFresh ? [known.node] : expectLabel(label, await readLabels(leftMs()));
      const untried = nodes.filter((node) => !failures.has(node));
      const last = [...failures.values()].at(-1);
      if (last !== undefined && untried.length === 0)
        throw failures.size === 1
          ? last
          : last.with({ message: `all nodes with ${label} failed; ${last.message}` });
      const via = isFresh ? known.node : await this.#choose(label, untried, leftMs() / 2);
      try {
        return await send({ via, timeoutMs: leftMs() });
      } catch (error) {
        if (!(error instanceof DsysError) || !mayBeOfNode(error)) throw error;
        this.#current.delete(label);
        // A write with an unknown outcome must not be sent again, because it would be a second write.
        if (error.outcome !== 'failed' || nowMs() >= deadline) throw error;
        failures.set(via, error);
      }
    }
  }

  /** If no node responds, it returns the first one, so that the request finds out why. */
  async #choose(label: string, nodes: readonly string[], leftMs: number): Promise<string> {
    const { probe, nowMs } = this.#options;
    const [first = ''] = nodes;
    const timeoutMs = Math.min(probeMsMax, leftMs);
    const findQuickest = () =>
      Promise.any(nodes.map((via) => probe({ via, timeoutMs }).then(() => via))).catch(() => first);
    const kept = nodes.find((node) => node === this.#current.get(label)?.node);
    const node = kept ?? (nodes.length === 1 ? first : await findQuickest());
    this.#current.set(label, { node, checkedAt: nowMs() });
    return node;
  }
}

function mayBeOfNode({ code, retryable }: DsysError): boolean {
  return retryable || ['node-not-found', 'not-running', 'outcome-unknown'].includes(code);
}
