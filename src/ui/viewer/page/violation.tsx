// Operations that contradict each other, as intervals: one row for each client, time from left to right.

import type {
  OperationEvent,
  TimelineHeader,
  ViolationEvent,
} from '../../../database/timeline/event.ts';
import { timeText } from './descriptions.ts';

const rowsMax = 12;
const rowHeight = 30;

interface Interval {
  readonly operation: OperationEvent;
  readonly start: number;
  readonly end: number;
}

export function Violation(props: {
  readonly violation: ViolationEvent;
  readonly operations: readonly OperationEvent[];
  readonly opening: TimelineHeader | null;
  readonly onSeek: (t: number) => void;
}) {
  const { violation, operations, opening, onSeek } = props;
  const intervals = operations
    .map((operation) => ({ operation, start: operation.t - operation.ms, end: operation.t }))
    .sort((a, b) => a.start - b.start);
  const clients = [...new Set(operations.map(({ client }) => client))];
  const shown = clients.slice(0, rowsMax);
  const start = Math.min(...intervals.map((each) => each.start));
  const end = Math.max(...intervals.map((each) => each.end));
  return (
    <section class="violation" aria-label="Violation">
      <h2>{violation.text}</h2>
      <div class="intervals" hidden={intervals.length === 0}>
        {shown.map((client) => (
          <div class="client" key={client}>
            <h3>{client}</h3>
            <Row
              intervals={intervals.filter(({ operation }) => operation.client === client)}
              window={{ start, length: Math.max(1e-3, end - start) }}
              onSeek={onSeek}
            />
          </div>
        ))}
      </div>
      <p class="hint" hidden={intervals.length === 0}>
        {timeText(start, opening)} to {timeText(end, opening)}
        {clients.length > rowsMax && `; ${clients.length - rowsMax} more clients are not shown`}
      </p>
    </section>
  );
}

function Row(props: {
  readonly intervals: readonly Interval[];
  readonly window: { readonly start: number; readonly length: number };
  readonly onSeek: (t: number) => void;
}) {
  const { intervals, window, onSeek } = props;
  // Labels are wider than short operations, so neighbours take turns.
  const lines = Math.min(intervals.length, 3);
  return (
    <ol style={{ height: `${lines * rowHeight}px` }}>
      {intervals.map(({ operation, start, end }, index) => {
        const left = (100 * (start - window.start)) / window.length;
        const style = {
          left: `${left}%`,
          width: `${(100 * (end - start)) / window.length}%`,
          top: `${(index % 3) * rowHeight}px`,
        };
        const isLate = left > 60;
        return (
          <li key={`${start} ${end} ${index}`} style={style}>
            <button
              type="button"
              class={isLate ? 'late' : ''}
              title={`${operation.ms.toFixed(2)} ms`}
              onClick={() => onSeek(operation.t)}
            >
              {describe(operation)}
            </button>
          </li>
        );
      })}
    </ol>
  );
}

/** For example `put x = 2` and `get x → 1`. */
function describe({ what, keys, value, outcome }: OperationEvent): string {
  const isRead = /^(get|read|scan)/.test(what);
  const data = value === undefined ? '' : `${isRead ? ' → ' : ' = '}${value ?? 'nothing'}`;
  return `${what} ${keys.join(', ')}${data}${outcome === 'ok' ? '' : ` (${outcome})`}`;
}
