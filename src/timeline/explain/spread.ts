// Follows a written value from node to node. dsys does not know the protocol of a program, so a message
// counts if it contains the value and its sender has received the value before.

import { byNumber } from '../../core/model/ids.ts';
import { lossText, type Row } from '../diagram.ts';
import { listOf } from '../format-event.ts';

export interface Write {
  /** The written value, as JSON. */
  readonly value: string;
  /** The node that received the write from a client, and when. */
  readonly node: string;
  readonly t: number;
}

interface Spread {
  readonly write: Write;
  /** For each other node, the first message that has brought the value there. */
  readonly deliveries: ReadonlyMap<string, Row>;
  /** The lost messages that carried the value to a node that never received it. */
  readonly losses: readonly Row[];
  /** Messages that may have carried the value to a node that lacks it. Only their beginning was recorded. */
  readonly uncertain: readonly Row[];
}

/** Matches field names such as `term` or `index`, whose numbers may equal the value by coincidence. */
const counters = /(term|index|idx|commit|seq|id|version|ballot|round|length|count|time|key)\w*":$/i;

export interface ExplainedSpread {
  readonly losses: readonly { readonly row: Row; readonly text: string }[];
  /** Which nodes have the value. Empty if there is only one node. */
  readonly summary: readonly string[];
  /** The first messages that have brought it to other nodes, and the lost ones, in order of time. */
  readonly rows: readonly Row[];
}

const lossesMax = 3;
const deliveriesMax = 4;

/** Describes how a written value spread between the nodes. `reader` is the node that should have had it. */
export function explainSpread(
  write: Write,
  rows: readonly Row[],
  { nodes, reader }: { readonly nodes: readonly string[]; readonly reader: string | null },
): ExplainedSpread {
  const spread = spreadOf(write, rows);
  const lost = firstLosses(spread, reader).slice(0, lossesMax);
  const deliveries = [...spread.deliveries.values()];
  const shown = deliveries.filter(({ to }, at) => at < deliveriesMax || to === reader);
  return {
    losses: lost.map((row) => ({ row, text: lostMessageText(row, spread, reader !== null) })),
    summary: nodes.length > 1 ? [reachText(spread, nodes)] : [],
    rows: [...shown, ...lost].sort((a, b) => a.t - b.t),
  };
}

function spreadOf(write: Write, rows: readonly Row[]): Spread {
  const since = new Map([[write.node, write.t]]);
  const deliveries = new Map<string, Row>();
  const losses: Row[] = [];
  const uncertain: Row[] = [];
  for (const row of rows) {
    const { event, to } = row;
    if (row.kind !== 'message' || event.kind !== 'message' || to === null || since.has(to))
      continue;
    const { sentAt = event.t, fields = '' } = event.program ?? {};
    if (sentAt < (since.get(row.from) ?? Number.POSITIVE_INFINITY)) continue;
    if (!contains(fields, write.value)) {
      if (fields.endsWith('…')) uncertain.push(row);
    } else if (row.isLost) losses.push(row);
    else {
      since.set(to, event.t);
      deliveries.set(to, row);
    }
  }
  const isToOthers = ({ to }: Row): boolean => !since.has(to ?? '');
  return {
    write,
    deliveries,
    losses: losses.filter(isToOthers),
    uncertain: uncertain.filter(isToOthers),
  };
}

function contains(fields: string, value: string): boolean {
  for (let at = fields.indexOf(value); at !== -1; at = fields.indexOf(value, at + 1)) {
    const isWhole =
      !/[\w.-]/.test(fields[at - 1] ?? '') && !/[\w.…]/.test(fields[at + value.length] ?? '');
    if (isWhole && !counters.test(fields.slice(Math.max(0, at - 30), at))) return true;
  }
  return false;
}

const namesMax = 6;
const inPart = 'but long messages are recorded only in part';

/** For example `8 reached n3 and n4, but not n1 and n2.` */
function reachText(spread: Spread, nodes: readonly string[]): string {
  const { write, deliveries, losses, uncertain } = spread;
  // No message contains the value, but the program may send it in another form.
  if (deliveries.size + losses.length === 0) {
    const none = `No recorded message from ${write.node} to another node contains ${write.value}`;
    return uncertain.length === 0 ? `${none}.` : `${none}, ${inPart}.`;
  }
  const reached = [write.node, ...deliveries.keys()];
  const others = nodes.filter((node) => !reached.includes(node));
  if (others.length === 0)
    return `${write.value} reached all nodes, but that does not show that they kept it.`;
  if (uncertain.some(({ isLost }) => !isLost))
    return (
      `${write.value} reached ${namesOf(reached)}. No recorded message brought it to ` +
      `${namesOf(others)}, ${inPart}.`
    );
  return `${write.value} reached ${namesOf(reached)}, but not ${namesOf(others)}.`;
}

export function namesOf(nodes: readonly string[]): string {
  const sorted = [...nodes].sort(byNumber);
  if (sorted.length <= namesMax) return listOf(sorted);
  return listOf([...sorted.slice(0, namesMax - 1), `${sorted.length - namesMax + 1} others`]);
}

/** The first lost message of each link. Messages to `preferred` come first. */
function firstLosses({ losses }: Spread, preferred: string | null): readonly Row[] {
  const byLink = new Map(losses.toReversed().map((row) => [linkOf(row), row]));
  const rank = ({ to }: Row): number => Number(to !== preferred);
  return [...byLink.values()].sort((a, b) => rank(a) - rank(b) || a.t - b.t);
}

const linkOf = ({ from, to }: Row): string => `${from} → ${to}`;

/** For example `n3 → n2: gossip with 8 was lost (split n3 | n1 n2). n3 did not send it again.` */
function lostMessageText(
  row: Row,
  { write, losses, uncertain }: Spread,
  hasDeadline: boolean,
): string {
  const { event, from } = row;
  const type = event.kind === 'message' ? event.what : 'a message';
  const cause = lossText(row) === '' ? '' : ` (${lossText(row)})`;
  const lost = `${linkOf(row)}: ${type} with ${write.value} was lost${cause}.`;
  const repeats = losses.filter((each) => linkOf(each) === linkOf(row)).length - 1;
  if (repeats > 0)
    return `${lost} ${repeats} more on this link ${repeats === 1 ? 'was' : 'were'} lost too.`;
  if (uncertain.some((each) => linkOf(each) === linkOf(row))) return lost;
  return `${lost} ${from} did not send it again${hasDeadline ? ' in time' : ''}.`;
}
