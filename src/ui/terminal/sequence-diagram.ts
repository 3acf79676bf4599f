// Draws the path of an operation as a sequence diagram. Each line is one step:
//
//             client  node2   node1
//    0.0 ms      ├─────►│       │     put user:1001 quorum
//    0.4 ms      │      ●       │     logs 118

import { byNumber } from '../../core/model/ids.ts';
import { cutToWidth } from '../../foundation/phrases.ts';
import type { Explanation } from '../../timeline/explain/explain.ts';
import { allLanes, clientLane, type DiagramStep } from '../../timeline/explain/steps.ts';
import { summarizeMessage } from '../../timeline/message-summary.ts';

const timeColumns = 11;
const laneColumnsMin = 6;
const textColumnsMin = 24;

export function sequenceLines(
  { steps, began }: Pick<Explanation, 'steps' | 'began'>,
  columns: number,
): readonly string[] {
  if (began === null || steps.length === 0) return [];
  const lanes = began === 0 ? sorted(lanesOf(steps)) : lanesOf(steps);
  const widest = Math.max(...lanes.map((lane) => nameOf(lane).length)) + 2;
  const room = Math.floor((columns - timeColumns - textColumnsMin) / lanes.length);
  const width = Math.max(laneColumnsMin, Math.min(widest, room));
  const header = lanes.map((lane) => centered(nameOf(lane).slice(0, width - 1), width)).join('');
  const textMax = columns - timeColumns - width * lanes.length - 1;
  return [
    `${' '.repeat(timeColumns)}${header}`.trimEnd(),
    ...steps.flatMap((step) => {
      const time = timeText(step.t, began).padStart(timeColumns - 1);
      const label = step.to === null ? step.text : summarizeMessage(step.text);
      const [first, rest] = inTwoLines(step.isLost ? `lost: ${label}` : label, textMax);
      const idle = lanes.map(() => centered('│', width)).join('');
      return [
        `${time} ${drawn(step, lanes, width)} ${first}`,
        ...(rest === '' ? [] : [`${' '.repeat(timeColumns)}${idle}   ${rest}`]),
      ];
    }),
  ];
}

/**
 * Splits a text into two lines of at most `max` characters. The second is two characters shorter, because it
 * is printed with an indent, and is empty if the text is not split.
 */
function inTwoLines(text: string, max: number): readonly [string, string] {
  const space = text.lastIndexOf(' ', max);
  if (text.length <= max || space < max / 3) return [cutToWidth(text, max), ''];
  return [text.slice(0, space), cutToWidth(text.slice(space + 1), max - 2)];
}

/** Sorts the lanes in the same order as on the run's page. */
function sorted(lanes: readonly string[]): readonly string[] {
  const nodes = lanes.filter((lane) => lane !== clientLane).sort(byNumber);
  return lanes.includes(clientLane) ? [clientLane, ...nodes] : nodes;
}

/**
 * Formats a step's time in milliseconds since `began`. If `began` is 0, the diagram shows a whole run, and
 * uses seconds like all other output about runs.
 */
function timeText(t: number, began: number): string {
  return began === 0 ? `${(t / 1000).toFixed(3)} s` : `${(t - began).toFixed(1)} ms`;
}

/** The client first, then the nodes in the order in which they take part. */
function lanesOf(steps: readonly DiagramStep[]): readonly string[] {
  const named = steps.flatMap(({ from, to }) => (to === null ? [from] : [from, to]));
  const nodes = [...new Set(named)].filter((lane) => lane !== clientLane && lane !== allLanes);
  return named.includes(clientLane) ? [clientLane, ...nodes] : nodes;
}

function nameOf(lane: string): string {
  return lane === clientLane ? 'client' : lane;
}

function centered(text: string, width: number): string {
  const left = Math.max(0, Math.floor((width - text.length) / 2));
  return `${' '.repeat(left)}${text}`.padEnd(width);
}

function drawn({ from, to, isLost }: DiagramStep, lanes: readonly string[], width: number): string {
  const positionOf = (lane: string): number =>
    lanes.indexOf(lane) * width + Math.floor((width - 1) / 2);
  const line = Array.from({ length: lanes.length * width }, () => ' ');
  for (const lane of lanes) line[positionOf(lane)] = '│';
  if (from === allLanes) return line.map((each) => (each === '│' ? '╪' : '═')).join('');
  const start = positionOf(from);
  if (to === null) {
    line[start] = '●';
    return line.join('');
  }
  const end = positionOf(to);
  const left = Math.min(start, end);
  const right = Math.max(start, end);
  for (let at = left + 1; at < right; at++) line[at] = line[at] === '│' ? '┼' : '─';
  line[start] = start < end ? '├' : '┤';
  line[start < end ? end - 1 : end + 1] = isLost ? '✕' : start < end ? '►' : '◄';
  return line.join('');
}

/** Formats the steps as a Mermaid diagram, for use in documents. */
export function mermaidLines({ steps }: Pick<Explanation, 'steps'>): readonly string[] {
  const lanes = lanesOf(steps).map(nameOf);
  const all = [...new Set([lanes[0], lanes.at(-1)])].join(',');
  return [
    'sequenceDiagram',
    ...steps.map(({ from, to, text, isLost }) => {
      const words = text.replaceAll(/[#;:\n]/g, ' ');
      if (to === null) return `  Note over ${from === allLanes ? all : nameOf(from)}: ${words}`;
      return `  ${nameOf(from)}${isLost ? '-x' : '->>'}${nameOf(to)}: ${words}`;
    }),
  ];
}
