// One sentence about what has led to a violation, with the row of the diagram that shows it.

import type { Row } from '../diagram.ts';

export interface Finding {
  /** null: it sums up several rows. */
  readonly row: Row | null;
  readonly t: number;
  readonly text: string;
  readonly tone: 'fault' | 'failure' | 'leader' | 'plain';
}

export function findingAt(row: Row, text: string, tone: Finding['tone']): Finding {
  return { row, t: row.t, text, tone };
}
