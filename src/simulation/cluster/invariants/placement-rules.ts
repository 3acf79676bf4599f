// What the control group may plan (docs/guide/regions.md, docs/guide/resizing.md).

import { type ControlRow, hasFeature, type Member } from '../../../core/model/control-row.ts';
import type { NodeId } from '../../../core/model/ids.ts';
import type { MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import type { Invariant, ReplicaView } from './observations.ts';

/** No group has two replicas more in one zone than in another zone that has a free member. */
export class ZonesAreSpread implements Invariant {
  /** The placements up to this epoch may have been planned by the rules of an older version. */
  #oldEpoch: number;
  #checkedEpoch = 0;

  constructor(featureLevel: number) {
    this.#oldEpoch = hasFeature(featureLevel, 'zones') ? 0 : Number.POSITIVE_INFINITY;
  }

  onView(_: MachineView, { machine: state }: ReplicaView): void {
    if (state.kind !== 'control') return;
    const { row } = state.control;
    if (hasFeature(row.featureLevel, 'zones')) this.#oldEpoch = Math.min(this.#oldEpoch, row.epoch);
    if (row.epoch <= Math.max(this.#oldEpoch, this.#checkedEpoch)) return;
    this.#checkedEpoch = row.epoch;
    const staying = row.members.filter(({ node }) =>
      row.departures.every((each) => each.node !== node),
    );
    // While a node is being replaced, the placement is an earlier one.
    if (row.placement.flat().every((node) => staying.some((each) => each.node === node)))
      checkZones(row, staying);
  }
}

function checkZones({ placement }: ControlRow, members: readonly Member[]): void {
  for (const [group, nodes] of placement.entries()) {
    const holds = ({ node }: { readonly node: NodeId }) => nodes.includes(node);
    const inZoneOf = (member: Member) =>
      members.filter(
        (each) =>
          holds(each) && (each === member || (each.zone !== '' && each.zone === member.zone)),
      ).length;
    const most = Math.max(...members.filter(holds).map(inZoneOf));
    const spare = members.find((member) => !holds(member) && inZoneOf(member) + 2 <= most);
    if (spare === undefined) continue;
    const facts = `group ${group}: ${most} of ${nodes.join(' ')} share a zone, but ${spare.node} is free`;
    throw new Violation('placement', facts, { group });
  }
}
