// Output of `dsys status`: the report as JSON, or one of the text views.

import { type Cluster, kindOf, readCluster } from '../../../cluster/cluster.ts';
import type { ClusterReport } from '../../../cluster/status/report.ts';
import { expectCapability } from '../../../database/client/capabilities.ts';
import { commandWords, formatAdviceForProgram } from '../../../foundation/invocation.ts';
import { terminalWidth, wrapWords } from '../../../foundation/wrapping.ts';
import { brief } from '../../../verification/checkers/evidence.ts';
import type { Palette } from '../../terminal/text.ts';
import { type CommandResult, noOutput, type Output } from '../output.ts';

export const views = [
  'nodes',
  'cluster',
  'consensus',
  'data',
  'raft',
  'ring',
  'links',
  'beliefs',
] as const;
type View = (typeof views)[number];

interface StatusRequest {
  /** Show only this node. */
  readonly node?: string | undefined;
  readonly view?: View;
  /** Add the raft and links views. */
  readonly verbose?: boolean;
  readonly exitCode?: boolean;
  /** Lines about the active faults, shown instead of the usual hint on how to end them. */
  readonly faultLines?: readonly string[];
}

export async function presentStatus(
  cluster: Cluster,
  request: StatusRequest,
): Promise<CommandResult> {
  expectView(cluster, request);
  const { readStatus } = await import('../../../harness/inspection/status.ts');
  return presentReport(await readStatus(cluster), request);
}

function expectView(cluster: Cluster, { view = 'nodes', verbose }: StatusRequest): void {
  const isAboutProcesses = view === 'nodes' || view === 'cluster';
  if (!isAboutProcesses || verbose) expectCapability(kindOf(cluster), 'store');
}

async function presentReport(
  report: ClusterReport,
  request: StatusRequest,
): Promise<CommandResult> {
  const shown = await onlyNode(report, request.node);
  const { paletteFor } = await import('../../terminal/text.ts');
  const { recoverySteps } = await import('../../../cluster/status/recovery.ts');
  const { hintLine } = await import('../../terminal/status-view.ts');
  const steps = recoverySteps(report);
  const { faultLines = [] } = request;
  const others = steps.slice(faultLines.length > 0 && report.faults.length > 0 ? 1 : 0);
  return {
    json: { ...shown, hints: steps.map(formatAdviceForProgram) },
    text: async () => [
      ...(await chosenLines(shown, request, paletteFor(process.stdout))),
      ...faultLines,
      ...others.map((step) =>
        hintLine(wrapWords(commandWords(step), { width: terminalWidth() - 4, indent: '    ' })),
      ),
    ],
    names: shown.nodes.map((node) => node.name),
    exitCode: request.exitCode && report.health !== 'healthy' ? 1 : 0,
  };
}

async function chosenLines(
  report: ClusterReport,
  { view = 'nodes', verbose = false }: StatusRequest,
  palette: Palette,
): Promise<string[]> {
  const chosen = verbose ? [view, 'raft' as const, 'links' as const] : [view];
  const blocks = await Promise.all(chosen.map((one) => viewLines(report, one, palette)));
  return blocks.flatMap((lines, index) => (index === 0 ? lines : ['', ...lines]));
}

export async function viewLines(
  report: ClusterReport,
  view: View,
  palette: Palette,
): Promise<string[]> {
  const others = await import('../../terminal/status-view.ts');
  const summaries = await import('../../terminal/summary-views.ts');
  const lines = {
    nodes: others.statusLines,
    cluster: summaries.clusterLines,
    consensus: summaries.consensusLines,
    data: summaries.dataSummaryLines,
    raft: others.raftLines,
    ring: others.ringLines,
    links: others.linksLines,
    beliefs: others.beliefsLines,
  }[view];
  // The tables already fit, but a line below them can name any number of nodes.
  const printed = (await lines(report, palette)).flatMap((line) => line.split('\n'));
  return printed.map((line) => wrapWords(line, { indent: '       ' }));
}

async function onlyNode(report: ClusterReport, word: string | undefined): Promise<ClusterReport> {
  if (word === undefined) return report;
  const { expectNode } = await import('../../../cluster/faults/target.ts');
  const names = report.nodes.map((node) => node.name);
  const name = expectNode(word, names);
  return { ...report, nodes: report.nodes.filter((node) => node.name === name) };
}

const everyMs = 500;
const clearScreen = '\u001B[H\u001B[2J';

/** `dsys status --watch`: refreshes the screen, or prints one JSON line per update, until Ctrl-C. */
export async function watchStatus(
  cluster: Cluster,
  options: {
    readonly node: string | undefined;
    readonly view: View;
    readonly verbose: boolean;
    readonly output: Output;
  },
): Promise<CommandResult> {
  expectView(cluster, options);
  const { connectIfStore } = await import('../../../cluster/connection.ts');
  const { readStatus } = await import('../../../harness/inspection/status.ts');
  const { pause } = await import('../../../cluster/wait-until.ts');
  const { output } = options;
  const isScreen = process.stdout.isTTY;
  const db = await connectIfStore(cluster);
  try {
    for (;;) {
      const now = readCluster(cluster.paths);
      const shown = await presentReport(await readStatus(now, db), options);
      await output.finish(isScreen && !output.json ? onScreen(shown) : shown);
      await pause(everyMs);
    }
  } finally {
    await db?.close();
  }
  return noOutput;
}

/** Cuts the output to the height of the terminal. */
function onScreen(shown: CommandResult): CommandResult {
  const text = async (): Promise<readonly string[]> => {
    const printed = await shown.text(brief);
    if (printed instanceof Uint8Array) return [];
    const lines = printed.flatMap((line) => line.split('\n'));
    const room = Math.max(2, process.stdout.rows - 1);
    const [first = '', ...rest] = lines.length <= room ? lines : lines.slice(0, room - 1);
    const hidden = lines.length - rest.length - 1;
    const more = hidden > 0 ? [`… ${hidden} more lines; enlarge the terminal`] : [];
    return [`${clearScreen}${first}`, ...rest, ...more];
  };
  return { ...shown, text };
}
