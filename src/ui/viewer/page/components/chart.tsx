// A small chart of uPlot. The only file that imports the package.

import Plot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { useEffect, useRef } from '../preact.ts';

export type Numbers = readonly (number | null)[];

export interface Curve {
  readonly values: Numbers;
  /** A variable of style.css, such as `--accent`. */
  readonly color: string;
  /** The width of the line, or 0 to draw bars. */
  readonly width: number;
  readonly isFilled?: boolean;
  /** The lengths of the dashes and of the gaps between them. Default: a solid line. */
  readonly dash?: number[];
}

interface ChartProps {
  /** The times of the values, in seconds. */
  readonly times: readonly number[];
  readonly curves: readonly Curve[];
  /** The start of the visible range, in seconds. */
  readonly from: number;
  readonly to: number;
  readonly max: number;
}

const bars = Plot.paths.bars?.({ size: [0.8, 12, 1] }) ?? (() => null);

export function Chart(props: ChartProps) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  const latest = useRef(props);
  latest.current = props;
  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const create = (): void => {
      plot.current?.destroy();
      plot.current = createPlot(element, latest.current);
    };
    const sizes = new ResizeObserver(() => plot.current?.setSize(sizeOf(element)));
    const dark = matchMedia('(prefers-color-scheme: dark)');
    create();
    sizes.observe(element);
    dark.addEventListener('change', create);
    return () => {
      sizes.disconnect();
      dark.removeEventListener('change', create);
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(dataOf(props)));
  return <div class="chart" ref={place} />;

  function createPlot(element: HTMLElement, first: ChartProps): Plot {
    const style = getComputedStyle(element);
    const options: Plot.Options = {
      ...sizeOf(element),
      padding: [0, 0, 1, 0],
      legend: { show: false },
      cursor: { show: false },
      axes: [{ show: false }, { show: false }],
      scales: {
        x: { time: false, range: () => [latest.current.from, latest.current.to] },
        y: { range: () => [0, latest.current.max] },
      },
      series: [
        {},
        ...first.curves.map(({ color, width, isFilled = false, dash = [] }) => {
          const stroke = style.getPropertyValue(color);
          if (width === 0) return { fill: stroke, width, paths: bars, points: { show: false } };
          const fill = isFilled ? { fill: style.getPropertyValue(`${color}-soft`) } : {};
          // uPlot scales the width of a line to the screen's pixels, but not its dashes.
          const scaled = dash.map((length) => length * devicePixelRatio);
          return { stroke, width, dash: scaled, ...fill, points: { show: false } };
        }),
      ],
    };
    return new Plot(options, dataOf(first), element);
  }
}

function dataOf({ times, curves }: ChartProps): Plot.AlignedData {
  return [[...times], ...curves.map(({ values }) => [...values])];
}

function sizeOf({ clientWidth: width, clientHeight: height }: HTMLElement) {
  return { width, height };
}
