// Tells the user which faults are active, for the commands that stop and start nodes, because faults remain
// active across both.

import type { Cluster } from '../../../cluster/cluster.ts';
import { type FaultReport, faultReport, faultsIfReadable } from '../../../cluster/faults/faults.ts';
import { healAdvice } from '../../../database/faults/diagnosis.ts';
import { describeImpact } from '../../../foundation/faults/impact.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { terminalWidth, wrapWords } from '../../../foundation/wrapping.ts';
import { faultLine, hintLine } from '../../terminal/status-view.ts';

export interface FaultNotice {
  /** The active faults, for the JSON output. */
  readonly faults: readonly (FaultReport & { readonly impact: string })[];
  /** The text output. Empty if no fault is active. */
  readonly lines: readonly string[];
}

export function faultNotice(cluster: Pick<Cluster, 'paths'> & Partial<Cluster>): FaultNotice {
  const faults = faultsIfReadable(cluster).map((fault) => ({
    ...faultReport(fault),
    impact: describeImpact(fault.effect),
  }));
  if (faults.length === 0) return { faults, lines: [] };
  const name = cluster.file?.servers && cluster.paths.name;
  const ids = faults.map(({ id }) => id);
  const wrapped = (text: string): string =>
    `  ${wrapWords(text, { width: terminalWidth() - 2, indent: '     ' })}`;
  return {
    faults,
    lines: [
      faults.length === 1
        ? '1 fault is still active:'
        : `${faults.length} faults are still active:`,
      ...faults.map((fault) => wrapped(`${faultLine(fault)}: ${fault.impact}`)),
      hintLine(formatAdvice(healAdvice(ids, { name }))),
    ],
  };
}
