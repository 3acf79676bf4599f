// `dsys top`, which `dsys status --watch` shows as well: redraws the screen until `q` or Ctrl-C, and leaves
// the terminal as it was.

import type { Cluster } from '../../../cluster/cluster.ts';
import type { TopScreen, TopView } from '../../terminal/top-view.ts';
import { interruptible } from '../interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../output.ts';

const enter = '\u001B[?1049h\u001B[?25l';
const leave = '\u001B[?25h\u001B[?1049l';
const home = '\u001B[H';
const endOfLine = '\u001B[K';
const endOfScreen = '\u001B[J';
/** The interval between updates if the output is not a terminal. */
const plainMs = 1000;

export async function showTop(cluster: Cluster, output: Output): Promise<CommandResult> {
  const { followTimeline } = await import('../../../harness/inspection/timelines.ts');
  const { timelineMs } = await import('../../../harness/inspection/timelines.ts');
  const { TopView } = await import('../../terminal/top-view.ts');
  const { paletteFor } = await import('../../terminal/text.ts');
  const view = new TopView();
  const palette = paletteFor(process.stdout);
  let shownAt = Number.NEGATIVE_INFINITY;
  const isScreen = process.stdout.isTTY && !output.json && !output.quiet;
  await interruptible(async (interrupted) => {
    const quit = new AbortController();
    const signal = AbortSignal.any([interrupted, quit.signal]);
    const restore = isScreen ? openScreen(() => quit.abort()) : () => undefined;
    try {
      for await (const events of followTimeline(cluster, signal, { isPaced: true })) {
        view.apply(events);
        const now = timelineMs();
        if (now < shownAt + (isScreen ? 0 : plainMs)) continue;
        shownAt = now;
        const { columns = 80, rows = 24 } = process.stdout;
        if (isScreen) draw(view, { columns, rows, now, palette });
        else
          output.item(
            { health: view.health, nodes: view.nodes(now), hotPartitions: view.hotPartitions },
            plainLines(view, now, palette).join('\n'),
          );
      }
    } finally {
      restore();
    }
  });
  return noOutput;
}

function draw(view: TopView, screen: TopScreen): void {
  const lines = view.draw(screen).map((line) => `${line}${endOfLine}`);
  process.stdout.write(`${home}${lines.join('\r\n')}${endOfScreen}`);
}

function plainLines(view: TopView, now: number, palette: TopScreen['palette']): readonly string[] {
  return view.draw({ columns: 100, rows: 24, now, palette }).slice(0, -1);
}

/** Takes over the terminal. Returns a function that restores it. */
function openScreen(onQuit: () => void): () => void {
  const { stdin, stdout } = process;
  const onKey = (key: Buffer): void => {
    // In raw mode, Ctrl-C arrives as a key instead of a signal.
    if (['q', 'Q', '\u0003', '\u001B'].includes(key.toString())) onQuit();
  };
  stdout.write(enter);
  if (stdin.isTTY) {
    stdin.setRawMode(true);
    stdin.on('data', onKey);
  }
  return () => {
    stdout.write(leave);
    if (!stdin.isTTY) return;
    stdin.off('data', onKey);
    stdin.setRawMode(false);
    stdin.pause();
  };
}
