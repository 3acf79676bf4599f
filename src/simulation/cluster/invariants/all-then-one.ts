// A write that was acknowledged at `all` is seen by every later read at `one`, even after a crash (Gifford
// 1979: the read quorum and the write quorum overlap).

import { votersOf } from '../../../core/model/configuration.ts';
import { type ConflictRules, policyOf } from '../../../core/model/control-row.ts';
import { type GroupId, logIndex, type NodeId } from '../../../core/model/ids.ts';
import type { Result } from '../../../core/model/operation.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { conflictRules } from '../plans/generate-operations.ts';
import type { ConfigurationRules } from './configurations.ts';
import type { Invariant, ObservedRequest, ReplicaView } from './observations.ts';
import type { References } from './reference.ts';

interface AcknowledgedWrite {
  readonly group: GroupId;
  readonly key: string;
  readonly index: number;
  readonly acks: readonly NodeId[];
}

export class AllThenOne implements Invariant {
  /** The latest write of each key. */
  readonly #writes = new DefaultMap<GroupId, Map<string, AcknowledgedWrite>>(() => new Map());
  readonly #configurations: ConfigurationRules;
  readonly #references: Pick<References, 'changesBetween'>;
  readonly #rules: ConflictRules;

  constructor(
    configurations: ConfigurationRules,
    references: Pick<References, 'changesBetween'>,
    rules = conflictRules,
  ) {
    this.#configurations = configurations;
    this.#references = references;
    this.#rules = rules;
  }

  /** Few reads arrive just after a restart, so this checks which keys the replica is willing to serve. */
  onView(machine: MachineView, { group, appliedIndex }: ReplicaView): void {
    for (const write of this.#writes.get(group).values()) {
      if (write.index <= appliedIndex) continue;
      const replica = machine.node?.replica(group);
      if (replica === undefined || !replica.isReadable(machine.name)) return;
      if (!replica.isUndecided({ key: write.key })) this.#demand(machine, write);
    }
  }

  onResponse(machine: MachineView, asked: ObservedRequest, result: Result): void {
    const { request, group, asCopy } = asked;
    if (group === null) return;
    if (result.kind === 'deleted' && request.consistency === 'all') {
      const { index } = result.version;
      for (const { key } of this.#references.changesBetween(group, logIndex(index - 1), index) ??
        [])
        this.#add({ group, key, index, acks: [] });
    }
    if (!('key' in request.operation)) return;
    const { key } = request.operation;
    const write = this.#writes.get(group).get(key);
    if (result.kind === 'written' && request.consistency === 'all') {
      this.#add({ group, key, index: result.version.index, acks: result.acks });
    } else if (result.kind === 'read' && request.consistency === 'one' && asCopy && write) {
      // An unmerged write, which has the index 0, may take the place of the acknowledged one.
      const isReplaced = result.version?.index === 0 && policyOf(this.#rules, key) === 'lww';
      if (!isReplaced) this.#demand(machine, write);
    }
  }

  #add(write: AcknowledgedWrite): void {
    const writes = this.#writes.get(write.group);
    if (write.index > (writes.get(write.key)?.index ?? 0)) writes.set(write.key, write);
  }

  #demand({ name, node, isMember }: MachineView, write: AcknowledgedWrite): void {
    const { group, key, index } = write;
    const applied = node?.replica(group)?.appliedIndex ?? index;
    if (applied >= index || !isMember || this.#wasRemoved(name, applied, write)) return;
    throw new Violation(
      'all-then-one',
      `group ${group}: ${name} serves ${key} at \`one\` from its state at ${applied}, although ` +
        `the write at ${index} was acknowledged at \`all\``,
      { group, key },
    );
  }

  /** A voter that was removed before the write, and has not learned of that, cannot know of the write. */
  #wasRemoved(node: NodeId, applied: number, { group, acks }: AcknowledgedWrite): boolean {
    const known = this.#configurations.committedAt(group, applied);
    return known !== null && votersOf(known).includes(node) && !acks.includes(node);
  }
}
