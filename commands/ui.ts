// `dsys ui [RUN]`: shows the cluster, or a recorded run, as a page in the browser.

import { openCluster, rereadCluster } from '../src/cluster/cluster.ts';
import { clusterNames, hasCluster } from '../src/foundation/home/home.ts';
import { partsOfCluster } from '../src/harness/explain/failure-reports.ts';
import type { TimelineEvent } from '../src/timeline/event.ts';
import {
  Args,
  type CommandFactory,
  DsysCommand,
  type FlagsOf,
  type Input,
} from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult, Output } from '../src/ui/cli/output.ts';
import {
  finishedSource,
  pageFlag,
  pageLines,
  runningSource,
  serveViewer,
  viewerFlags,
  writePage,
} from '../src/ui/cli/viewer.ts';
import type { ViewerSource } from '../src/ui/viewer/server.ts';

export default class Ui extends DsysCommand<typeof Ui> {
  static override summary = 'watch and break the cluster in the browser';
  static override group = 'look';
  static override args = {
    run: Args.string({
      ignoreStdin: true,
      description: 'a recorded run or history file instead of the live cluster',
    }),
  };
  static override flags = {
    ...clusterFlag,
    ...viewerFlags(),
    html: pageFlag({ exclusive: ['open', 'port'] }),
  };
  static override completions = { run: 'files' } as const;
  static override examples = ['<%= config.bin %> ui --open', '<%= config.bin %> ui 3-register'];

  async execute({ args, flags, output }: Input<typeof Ui>): Promise<CommandResult> {
    const { html, name } = flags;
    const test = name === undefined ? await testOf(args.run) : null;
    if (test?.isLive && html === undefined) return serveViewer(test.source, flags, output);
    const run = args.run ?? test?.name;
    if (run === undefined && html === undefined)
      return serveCluster(flags, output, this.createCommand);
    const events = await eventsOf(run, name);
    if (html === undefined) return serveViewer(finishedSource(events), flags, output);
    const live = run === undefined ? partsOfCluster(await openCluster(name)) : null;
    await writePage(html, run ?? 'dsys', events, live?.configuration);
    return { json: { html }, text: () => pageLines(html), names: [html] };
  }
}

/**
 * Finds the `dsys test` run to show: the named one, or else the newest. Returns null if that run has ended
 * and a cluster exists.
 */
async function testOf(word: string | undefined) {
  const { findRun, programTests } = await import('../src/harness/runs/stored/runs.ts');
  const { isRunning } = await import('../src/harness/runs/stored/run-timeline.ts');
  const run = findRun(programTests(), word ?? null);
  if (run === null) return null;
  const isLive = isRunning(run);
  return isLive || !(await hasCluster())
    ? { name: run.name, isLive, source: runningSource(run) }
    : null;
}

async function serveCluster(
  flags: FlagsOf<typeof Ui>,
  output: Output,
  createCommand: CommandFactory,
): Promise<CommandResult> {
  const cluster = await openCluster(flags.name);
  const { followTimeline } = await import('../src/harness/inspection/timelines.ts');
  const { Gateway } = await import('../src/ui/http-api/gateway.ts');
  const { ReplicaSampler } = await import('../src/timeline/replica-sampler.ts');
  const { readKeys } = await import('../src/cluster/status/stored-keys.ts');
  const sampler = new ReplicaSampler();
  const { name } = cluster.paths;
  const gateway = new Gateway(name, createCommand);
  const source: ViewerSource = {
    events: (signal) => followTimeline(cluster, signal, { sampler, marksGaps: true }),
    select: (key) => sampler.select(key),
    keys: (query) => readKeys(cluster, query),
    run: (line) => {
      // The gateway finds the cluster by its name, which may belong to a new cluster by now.
      rereadCluster(cluster);
      return gateway.run(line);
    },
    nameFlag: () => (flags.name !== undefined || clusterNames().length > 1 ? name : null),
  };
  return serveViewer(source, flags, output).finally(() => gateway.close());
}

/** Returns the events of a recorded run, or else those that the live cluster's nodes still have. */
async function eventsOf(
  run: string | undefined,
  name: string | undefined,
): Promise<readonly TimelineEvent[]> {
  const { pastWithReplicasOf } = await import('../src/harness/inspection/timelines.ts');
  if (run === undefined) return pastWithReplicasOf(await openCluster(name));
  const { findHistory } = await import('../src/harness/runs/stored/history-file.ts');
  const { explainedTimeline } = await import('../src/harness/explain/checked-timeline.ts');
  return explainedTimeline(await findHistory(run, name, { acceptsCutOff: true }));
}
