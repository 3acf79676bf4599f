// Sentences about what has led to a violation, each with the row of the diagram that shows it.

import type { Row } from '../diagram.ts';
import type { Outage } from './outages.ts';

export interface Cause {
  /** In order of time. */
  readonly findings: readonly Finding[];
  /** The part of the diagram that shows them. */
  readonly rows: readonly Row[];
  /** The rows that belong to the failed operation or step. */
  readonly failing: readonly Row[];
  /** The faults among the findings. Faults that are steps of a simulated program are not included. */
  readonly outages: readonly Outage[];
}

export interface Finding {
  /** The row that shows the finding, or null if it summarizes several rows. */
  readonly row: Row | null;
  readonly t: number;
  readonly text: string;
  readonly tone: 'fault' | 'failure' | 'leader' | 'plain';
}

export function findingAt(row: Row, text: string, tone: Finding['tone']): Finding {
  return { row, t: row.t, text, tone };
}

export function summaryAt(t: number, text: string): Finding {
  return { row: null, t, text, tone: 'plain' };
}

export function noFault(t: number): Finding {
  return summaryAt(t, 'No fault was recorded before the failure.');
}

/** Sorts by time, and then by the position among `all` rows. */
export function inOrder(
  findings: readonly Finding[],
  rows: readonly Row[],
  all: readonly Row[],
): Pick<Cause, 'findings' | 'rows'> {
  const positions = new Map<Row | null, number>(rows.map((row) => [row, all.indexOf(row)]));
  const positionOf = (row: Row | null): number => positions.get(row) ?? -1;
  return {
    findings: findings.toSorted((a, b) => a.t - b.t || positionOf(a.row) - positionOf(b.row)),
    rows: [...new Set(rows)].sort((a, b) => a.t - b.t || positionOf(a) - positionOf(b)),
  };
}

/** Reads a stored cause. Its rows become those of the diagram, where that has them. */
export function parseCause(json: string, diagram: readonly Row[]): Cause {
  const stored: Cause = JSON.parse(json);
  const nameOf = ({ t, from, to, text }: Row) => [Math.round(t * 1000), from, to, text].join('\n');
  const rows = new Map(stored.rows.map((row) => [nameOf(row), row]));
  for (const row of diagram) if (rows.has(nameOf(row))) rows.set(nameOf(row), row);
  const own = (row: Row): Row => rows.get(nameOf(row)) ?? row;
  return {
    findings: stored.findings.map((each) => ({ ...each, row: each.row && own(each.row) })),
    rows: [...rows.values()],
    failing: stored.failing.map(own),
    outages: stored.outages.map(({ start, end }) => ({ start: own(start), end: end && own(end) })),
  };
}
