// Operations that contradict each other as bars, a row for each client, above the faults that concern them.
// Time goes from left to right, but only its order is kept: every bar is wide enough for its text, and two
// bars overlap exactly if their operations did.

import { type Row, rowsOfOperation } from '../../../../timeline/diagram.ts';
import type { VerdictEvent } from '../../../../timeline/event.ts';
import type { Cause } from '../../../../timeline/explain/findings.ts';
import { outageName } from '../../../../timeline/explain/outages.ts';
import { operationText } from '../../../../timeline/format-event.ts';
import { lastOf, operationsOf, startOf } from '../../../../timeline/verdict.ts';
import { timeText, visible } from '../descriptions.ts';
import { type Interval, placeIntervals } from '../layout/intervals.ts';
import type { State } from '../state/shown-state.ts';

interface Bar extends Interval {
  readonly who: string;
  readonly text: string;
  readonly tone: 'ok' | 'failed' | 'unknown' | 'failing' | 'fault';
  readonly t: number;
  /** The row of the diagram that a click selects. */
  readonly target: Row | null;
}

export function Violation(props: {
  readonly state: State;
  readonly verdict: VerdictEvent;
  readonly cause: Cause;
}) {
  const { state, verdict, cause } = props;
  const { opening } = state.eventStore.latest;
  const operations = operationBars(verdict, cause);
  const bars = [...operations, ...faultBars(cause)];
  const start = Math.min(...bars.map((bar) => bar.start));
  const end = Math.max(...bars.map(({ t }) => t));
  const { columns, placed } = placeIntervals(bars);
  const rows = [...new Set(placed.map(({ row }) => row))];
  const keys = [...new Set(verdict.witness.flatMap((operation) => operation.keys))];
  return (
    <section class="violation" aria-label="Violation">
      <div class="intervals" style={{ '--columns': columns }}>
        {rows.map((row) => (
          <h3 key={row} style={{ gridRow: row + 1 }}>
            {visible(placed.find((bar) => bar.row === row)?.who ?? '')}
          </h3>
        ))}
        {placed.map(({ row, from, to, text, tone, t, target }, at) => (
          <button
            key={at}
            type="button"
            class={`bar ${tone}`}
            style={{ gridRow: row + 1, gridColumn: `${from + 2} / ${to + 2}` }}
            title={visible(text)}
            onClick={() => state.showRow(target, t)}
          >
            {visible(text)}
          </button>
        ))}
      </div>
      <p class="hint">
        {keys.length === 1 && `Key ${visible(keys[0]?.slice(0, 80) ?? '')}, from `}
        {timeText(start, opening, 3)} to {timeText(end, opening, 3)}, in order but not to scale
      </p>
    </section>
  );
}

/**
 * Creates a bar for each operation. One without a response extends to the end, because it may take effect
 * at any later time.
 */
function operationBars(verdict: VerdictEvent, { rows }: Cause): readonly Bar[] {
  const witness = operationsOf(verdict);
  const last = lastOf(witness);
  const hasKeys = new Set(witness.flatMap(({ keys }) => keys)).size > 1;
  return witness
    .map((operation): Bar => {
      const { client, node, keys, outcome, t } = operation;
      return {
        who: node === null ? client : `${client} at ${node}`,
        text: `${hasKeys ? `${keys[0]?.slice(0, 40) ?? ''}: ` : ''}${operationText(operation)}`,
        tone: operation === last ? 'failing' : outcome,
        start: startOf(operation),
        end: outcome === 'unknown' ? Number.POSITIVE_INFINITY : t,
        t,
        target: rowsOfOperation(operation, rows).at(-1) ?? null,
      };
    })
    .sort((a, b) => a.start - b.start);
}

function faultBars({ outages }: Cause): readonly Bar[] {
  return outages.map((outage): Bar => {
    // Shorten the bar slightly, so that it does not overlap a fault that begins when this one ends.
    const start = outage.start.t;
    const end = Math.max(start, (outage.end?.t ?? Number.POSITIVE_INFINITY) - 0.0001);
    return {
      who: 'fault',
      text: outageName(outage),
      tone: 'fault',
      start,
      end,
      t: start,
      target: outage.start,
    };
  });
}
