// `dsys events [-f]`: shows what happened to the cluster.

import { type Cluster, consensusOf, openCluster } from '../src/cluster/cluster.ts';
import { type ClusterEvent, followEvents, readEvents } from '../src/cluster/events.ts';
import { ClusterEvents } from '../src/cluster/status/cluster-events.ts';
import { ClusterState } from '../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../src/timeline/event.ts';
import { sentenceOf } from '../src/timeline/format-event.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag, quietFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import { oneLine } from '../src/ui/terminal/text.ts';

export default class Events extends DsysCommand<typeof Events> {
  static override summary = 'show the event history';
  static override group = 'look';
  static override flags = {
    ...clusterFlag,
    ...quietFlag('print only the kinds of the events (with -f: the events)'),
    follow: Flags.boolean({ char: 'f', description: 'keep following' }),
    tail: numberFlag({ description: 'only the latest N events', min: 0, max: 1_000_000 })(),
  };
  static override examples = ['<%= config.bin %> events --tail 20', '<%= config.bin %> events -f'];

  async execute({ flags, output }: Input<typeof Events>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    const { paths } = cluster;
    const printer = new EventPrinter(cluster);
    const known = readEvents(paths);
    const first = flags.tail === undefined ? 0 : Math.max(0, known.length - flags.tail);
    if (!flags.follow) {
      const lines = known.map((event) => printer.describe(event));
      lines.push(printer.describeExpired(Date.now()));
      const events = known.slice(first);
      const text = () => lines.slice(first).flat();
      return { json: { events }, text, names: events.map((event) => event.kind) };
    }
    const { signal } = new AbortController();
    let number = 0;
    for await (const event of followEvents(paths, signal)) {
      const lines = printer.describe(event);
      if (number >= first && (output.json || lines.length > 0))
        output.item({ ...event }, lines.join('\n'));
      number += 1;
    }
    return noOutput;
  }
}

/** Prints cluster events as lines. One event can produce several lines, or none. */
class EventPrinter {
  readonly #events: ClusterEvents;
  readonly #clusterState = new ClusterState();

  constructor(cluster: Cluster) {
    const { nodes, file } = cluster;
    this.#events = new ClusterEvents({ epochMs: 0, nodes, hasServers: file.servers !== undefined });
    const { partitions } = file.settings;
    const facts = { source: 'live', cluster: file.name, epochMs: 0, partitions } as const;
    this.#clusterState.apply({ t: 0, kind: 'opening', ...facts, consensus: consensusOf(cluster) });
  }

  describe(event: ClusterEvent): readonly string[] {
    return this.#linesOf(this.#events.translate(event));
  }

  /** Describes the faults that have expired by now. */
  describeExpired(now: number): readonly string[] {
    return this.#linesOf(this.#events.expire(now));
  }

  #linesOf(events: readonly TimelineEvent[]): readonly string[] {
    return events.flatMap((event) => {
      const sentence = sentenceOf(event, this.#clusterState);
      this.#clusterState.apply(event);
      return sentence === null ? [] : [`${new Date(event.t).toISOString()}  ${oneLine(sentence)}`];
    });
  }
}
