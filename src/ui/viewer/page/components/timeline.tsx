// Everything below the picture: faults, throughput and latency over the same time, and the controls that
// move through it.
//
//   Faults       ▆▆▆ split ▆▆▆
//   Throughput   ╱╲__╱╲╱╲
//   Latency      __╱╲____

import { timeText } from '../descriptions.ts';
import { roundMax, type Tick } from '../layout/ticks.ts';
import { type Band, bandsIn, sharedRow } from '../state/bands.ts';
import type { Range } from '../state/playhead.ts';
import type { Series } from '../state/rates.ts';
import type { State } from '../state/shown-state.ts';
import { Chart, type Curve } from './chart.tsx';

interface TracksProps {
  readonly window: Range;
  readonly ticks: readonly Tick[];
  readonly bands: readonly Band[];
  readonly gaps: readonly Range[];
  /** The data of the charts, or null to hide them. */
  readonly series: Series | null;
}

export function Tracks({ window, ticks, bands, gaps, series }: TracksProps) {
  const visible = mergeShared(bandsIn(bands, window));
  return (
    <>
      {gaps.map(({ start, end }) => (
        <i
          key={end}
          class="gap"
          title="dsys was not watching, so events are missing"
          style={between(shareIn(window, start), shareIn(window, end))}
        />
      ))}
      {ticks.map(({ share, text }) => (
        <i key={text} class="grid" style={{ left: `${100 * share}%` }} />
      ))}
      <ul class="bands" aria-label="Faults">
        {visible.map((band) => (
          <BandMark
            key={`${band.start} ${band.label}`}
            band={band}
            window={window}
            row={visible.filter(({ row }) => row === band.row)}
          />
        ))}
      </ul>
      {series !== null && <Charts window={window} series={series} />}
      <TimeAxis ticks={ticks} />
    </>
  );
}

/** Turns the bands that overlap in the last row into one, which names them all. */
function mergeShared(bands: readonly Band[]): readonly Band[] {
  const merged: Band[] = [];
  for (const band of bands.filter(({ row }) => row === sharedRow)) {
    const last = merged.at(-1);
    if (last === undefined || (last.end !== null && last.end <= band.start)) {
      merged.push(band);
      continue;
    }
    const end = last.end === null || band.end === null ? null : Math.max(last.end, band.end);
    merged.splice(-1, 1, { ...last, end, label: `${last.label}; ${band.label}` });
  }
  return [...bands.filter(({ row }) => row < sharedRow), ...merged];
}

function shareIn({ start, end }: Range, t: number): number {
  return Math.min(1, Math.max(0, (t - start) / (end - start)));
}

function between(from: number, to: number) {
  return { left: `${100 * from}%`, width: `${100 * (to - from)}%` };
}

export function TimeAxis({ ticks }: { readonly ticks: readonly Tick[] }) {
  return (
    <ol class="ticks" aria-hidden="true">
      {ticks.map(({ share, text, isMinor }) => (
        // A label at the edge moves inward, so that it is not cut off.
        <li
          key={text}
          class={isMinor ? 'minor' : ''}
          style={{ left: `${100 * share}%`, '--shift': share < 0.03 ? 0 : share > 0.95 ? 1 : 0.5 }}
        >
          {text}
        </li>
      ))}
    </ol>
  );
}

function Charts({ window, series }: { readonly window: Range; readonly series: Series }) {
  const throughput = [
    { values: series.done, color: '--accent', width: 1.5, isFilled: true },
    { values: series.failed, color: '--bad', width: 2, dash: [4, 3] },
  ];
  // Draw latency as bars, because a few single operations would be hard to see as a line.
  const latency = [
    { values: series.p99, color: '--line-strong', width: 0 },
    { values: series.p50, color: '--accent', width: 0 },
  ];
  return (
    <>
      <Track title="Operations" window={window} times={series.t} curves={throughput} unit="/s" />
      <Track title="Latency" window={window} times={series.t} curves={latency} unit=" ms" />
    </>
  );
}

/** The share of the timeline's width that a label needs to be readable. */
const labelShareMin = 0.05;

/** A fault as a bar. Its label is above it, and may use the free space on both sides of a short bar. */
function BandMark(props: {
  readonly band: Band;
  /** The bands that have their labels in the same row, in order. */
  readonly row: readonly Band[];
  readonly window: Range;
}) {
  const { band, row, window } = props;
  const shareOf = (t: number): number => shareIn(window, t);
  const startOf = (at: number): number => shareOf(row[at]?.start ?? window.end);
  // Two neighbors share their space evenly, but each keeps the space above its own bar.
  const borderBefore = (at: number): number => {
    if (at === 0) return 0;
    if (at === row.length) return 1;
    const middle = (startOf(at - 1) + startOf(at + 1)) / 2;
    return Math.min(startOf(at), Math.max(middle, shareOf(row[at - 1]?.end ?? window.end)));
  };
  const from = shareOf(band.start);
  const left = borderBefore(row.indexOf(band));
  const right = borderBefore(row.indexOf(band) + 1);
  return (
    <li style={{ '--row': band.row }} title={band.label}>
      <i class="duration" style={between(from, shareOf(band.end ?? window.end))} />
      {right - left > labelShareMin && (
        <p style={{ ...between(left, right), '--indent': (from - left) / (right - left) }}>
          <span>{band.label}</span>
        </p>
      )}
    </li>
  );
}

function Track(props: {
  readonly title: string;
  readonly window: Range;
  readonly times: readonly number[];
  readonly curves: readonly Curve[];
  readonly unit: string;
}) {
  const { title, window, times, curves, unit } = props;
  const from = window.start / 1000;
  const to = window.end / 1000;
  const max = roundMax(highest(times, curves, { from, to }));
  return (
    <div class="track">
      <h3>{title}</h3>
      <div class="plot">
        <Chart times={times} curves={curves} from={from} to={to} max={max} />
        <ol class="scale" aria-label={`Scale of ${title}`}>
          {[max, max / 2, 0].map((value) => (
            <li key={value}>{value === 0 ? 0 : amountText(value, unit)}</li>
          ))}
        </ol>
      </div>
    </div>
  );
}

function highest(
  times: readonly number[],
  curves: readonly Curve[],
  { from, to }: { readonly from: number; readonly to: number },
): number {
  let max = 0;
  times.forEach((time, index) => {
    if (time < from || time > to) return;
    for (const { values } of curves) max = Math.max(max, values[index] ?? 0);
  });
  return max;
}

/** Short enough for the axis: `2 s` instead of `2,000 ms`, and `20k/s` instead of `20,000/s`. */
function amountText(value: number, unit: string): string {
  if (value < 1000) return `${value}${unit}`;
  return `${value / 1000}${unit === ' ms' ? ' s' : `k${unit}`}`;
}

/** The values of the charts at the moment of the playhead. They are also the legend. */
export function ChartReadings(props: { readonly series: Series | null; readonly t: number }) {
  return (
    <div class="readings">
      <h3>Faults</h3>
      {props.series !== null && <Readings series={props.series} t={props.t} />}
    </div>
  );
}

function Readings({ series, t }: { readonly series: Series; readonly t: number }) {
  const { t: times, done, failed, p50, p99 } = series;
  const step = (times[1] ?? 1) - (times[0] ?? 0);
  const at = Math.round((t / 1000 - (times[0] ?? 0)) / step);
  const rows = [
    {
      title: 'Operations',
      items: [line('done', done[at] ?? 0, '/s'), line('failed', failed[at] ?? 0, '/s')],
    },
    { title: 'Latency', items: [line('median', p50[at], ' ms'), line('99 %', p99[at], ' ms')] },
  ];
  return (
    <>
      {rows.map(({ title, items }) => (
        <div key={title}>
          <h3>{title}</h3>
          {items.map(({ name, text }) => (
            <p key={name} class={name === '99 %' ? 'p99' : name}>
              <i aria-hidden="true" />
              {name} <b>{text}</b>
            </p>
          ))}
        </div>
      ))}
    </>
  );
}

function line(name: string, value: number | null | undefined, unit: string) {
  if (value === null || value === undefined) return { name, text: '–' };
  const digits = value > 0 && value < 10 ? 1 : 0;
  return { name, text: `${Number(value.toFixed(digits)).toLocaleString('en')}${unit}` };
}

const speeds = [0.1, 0.25, 0.5, 1, 2, 5, 10];

/** Play, pause, step and speed. */
export function PlayButtons({ state }: { readonly state: State }) {
  const { playhead, range } = state;
  const isMoving = playhead.isPlaying || playhead.isFollowing;
  return (
    <div class="play-buttons">
      <button type="button" title="Previous event (←)" onClick={() => state.step(-1)}>
        <Icon name="previous" label="Previous event" />
      </button>
      <button
        type="button"
        class="play"
        title="Play or pause (space)"
        onClick={() => playhead.toggle(range)}
      >
        <Icon name={isMoving ? 'pause' : 'play'} label={isMoving ? 'Pause' : 'Play'} />
      </button>
      <button type="button" title="Next event (→)" onClick={() => state.step(1)}>
        <Icon name="next" label="Next event" />
      </button>
      <select
        aria-label="Speed"
        value={String(playhead.speed)}
        onChange={({ currentTarget }) => {
          playhead.speed = Number(currentTarget.value);
        }}
      >
        {speeds.map((speed) => (
          <option key={speed} value={String(speed)}>
            {speed}×
          </option>
        ))}
      </select>
    </div>
  );
}

export function Slider(props: { readonly state: State; readonly window: Range }) {
  const { state, window } = props;
  const { playhead, eventStore } = state;
  return (
    <input
      type="range"
      aria-label="Moment"
      aria-valuetext={timeText(playhead.t, eventStore.latest.opening)}
      min={window.start}
      max={Math.max(window.end, window.start + 1)}
      step="any"
      value={playhead.t}
      onInput={({ currentTarget }) => state.seek(Number(currentTarget.value))}
    />
  );
}

const icons = {
  play: 'M5 3l9 6-9 6z',
  pause: 'M4 3h3v12H4zM11 3h3v12h-3z',
  previous: 'M4 3h2v12H4zM14 3v12L7 9z',
  next: 'M12 3h2v12h-2zM4 3l7 6-7 6z',
};

function Icon({ name, label }: { readonly name: keyof typeof icons; readonly label: string }) {
  return (
    <svg viewBox="0 0 18 18" width="18" height="18" role="img" aria-label={label}>
      <path d={icons[name]} />
    </svg>
  );
}
