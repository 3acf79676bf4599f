// Decides which disks may be destroyed: every group must keep a majority. It knows all
// configurations that were ever written to a log; those before the last committed one no longer
// matter.

import type { Bootstrap, Ready } from '../../../core/contract.ts';
import { type Configuration, majority } from '../../../core/model/configuration.ts';
import { type GroupId, groupId, type NodeId } from '../../../core/model/ids.ts';
import { desiredConfiguration, newestRow } from '../checks/placement.ts';
import type { Machines } from '../machines/machine.ts';
import { DefaultMap, type MachineView, type Observer } from '../observers/observers.ts';

interface Written {
  readonly index: number;
  readonly configuration: Configuration;
}

export class QuorumGuard implements Observer {
  readonly #partitions: number;
  readonly #written = new DefaultMap<GroupId, Written[]>(() => []);

  constructor({ settings }: Bootstrap) {
    this.#partitions = settings.partitions;
  }

  onStart({ node }: MachineView): void {
    for (let number = 0; number <= this.#partitions; number++) {
      const view = node?.replica(groupId(number))?.raft.view();
      if (view === undefined) continue;
      const { configuration, configurationIndex: index } = view;
      this.#written.get(groupId(number)).push({ index, configuration });
    }
  }

  onReady(_machine: MachineView, { persist }: Ready): void {
    for (const { group, snapshot } of persist?.snapshots ?? []) {
      const { index, configuration } = snapshot.point;
      this.#written.get(group).push({ index, configuration });
    }
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      for (const { index, payload } of record.entries) {
        if (payload.kind !== 'configuration') continue;
        const { configuration } = payload;
        this.#written.get(record.group).push({ index, configuration });
      }
    }
  }

  /** Would every group keep a majority without the disk of `node`? */
  mayLose(node: NodeId, machines: Machines): boolean {
    const isIntact = (voter: NodeId) => voter !== node && machines.of(voter)?.diskSurvived === true;
    return this.votingSets(machines).every(
      (set) => !set.includes(node) || set.filter(isIntact).length >= majority(set.length),
    );
  }

  /** The sets of voters, in all groups, that must keep a majority. */
  votingSets(machines: Machines): readonly (readonly NodeId[])[] {
    return Array.from({ length: this.#partitions + 1 }, (_, group) =>
      this.#inUse(groupId(group), machines),
    )
      .flat()
      .flatMap(({ voters, votersOutgoing }) => [voters, votersOutgoing])
      .filter((set) => set.length > 0);
  }

  /**
   * Returns the configurations whose majorities must survive: the group's last committed one, all that were
   * written after it, and the one that the placement table asks for, which the group may adopt at any time.
   */
  #inUse(group: GroupId, machines: Machines): readonly Configuration[] {
    const row = newestRow({ machines: machines.current, partitions: this.#partitions });
    const next = row === null ? [] : [desiredConfiguration(row, group)];
    const commits = machines.current.map(
      ({ node }) => node?.replica(group)?.raft.view().commitIndex ?? 0,
    );
    const committed = Math.max(0, ...commits);
    const written = this.#written.get(group);
    const indexes = written.map(({ index }) => index).filter((index) => index <= committed);
    const first = Math.max(0, ...indexes);
    const present = written.filter(({ index }) => index >= first);
    return [...present.map((each) => each.configuration), ...next];
  }
}
