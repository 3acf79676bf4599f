// Keeps a repeated `leave one` or `replace one` from changing a second node. Such a word selects anew each
// time, so it cannot continue an interrupted command.

import type { ControlRow } from '../../core/model/control-row.ts';
import { stayingMembers } from '../../core/model/control-row.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import type { Cluster } from '../cluster.ts';
import { isTargetWord } from '../faults/target.ts';
import { isMemberLocked } from '../lock-files.ts';
import { isJoining } from './member-files.ts';

interface Selection {
  readonly command: 'leave' | 'replace';
  readonly words: readonly string[];
  readonly nodes: readonly string[];
}

export function assertNotRepeated(
  { paths, file }: Cluster,
  row: ControlRow,
  selection: Selection,
): void {
  const { command, words, nodes } = selection;
  const word = words.flatMap((each) => each.split(',')).find(isTargetWord);
  const staying = stayingMembers(row).map(({ storageId }) => storageId);
  const unfinished = file.members.flatMap(({ node, storageId }) =>
    !staying.includes(storageId) || (command === 'replace' && isJoining(paths, node)) ? node : [],
  );
  if (word === undefined || unfinished.some((node) => nodes.includes(node))) return;
  const abandoned = unfinished.filter((node) => !isMemberLocked(paths, node));
  const [first] = abandoned;
  if (first === undefined) return;
  throw new DsysError({
    code: 'member-needed',
    message: `${word} selects ${nodes.join(', ')}, but the change of ${abandoned.join(', ')} is not finished`,
    hint: [
      advice`finish it: ${dsys`${command} ${command === 'leave' ? abandoned.join() : first}`}; `,
      advice`or begin another: ${dsys`${command} ${nodes.join()}`}`,
    ],
    details: { nodes: abandoned, reason: 'unfinished' },
  });
}
