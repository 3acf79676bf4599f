// `dsys conflicts [KEY]`: shows writes at `one` that collided with another write, and which one won.

import { jsonValue } from '../src/cluster/data/json-fields.ts';
import type { Conflict, ConflictingWrite } from '../src/database/client/api.ts';
import { runOperation } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { columns } from '../src/ui/terminal/columns.ts';
import { oneLine, printable } from '../src/ui/terminal/text.ts';

export default class Conflicts extends DsysCommand<typeof Conflicts> {
  static override summary = 'show writes that lost against a concurrent write';
  static override group = 'data';
  static override args = {
    key: Args.string({ name: 'KEY', ignoreStdin: true, description: 'only conflicts of this key' }),
  };
  static override flags = {
    ...clusterFlag,
    timeout: timeFlag({ description: 'how long to wait (default 1s)' }),
  };
  static override examples = ['<%= config.bin %> conflicts', '<%= config.bin %> conflicts cart'];

  async execute({ args, flags }: Input<typeof Conflicts>): Promise<CommandResult> {
    const request = { name: flags.name, timeout: flags.timeout, via: undefined };
    const key = args.key === undefined ? {} : { key: args.key };
    const { result } = await runOperation({ ...request, consistency: 'quorum' }, (db, options) =>
      db.conflicts({ ...options, ...key }),
    );
    return {
      json: { conflicts: result.map(conflictJson) },
      text: () => conflictLines(result),
      names: [...new Set(result.map((conflict) => conflict.key))],
    };
  }
}

function conflictJson({ key, winner, loser, isOverwritten }: Conflict): object {
  const json = ({ value, text, version }: Conflict['loser']): object => {
    return { ...jsonValue(value, text), version };
  };
  return { key, winner: json(winner), loser: json(loser), overwritten: isOverwritten };
}

const charsMax = 24;

export async function conflictLines(conflicts: readonly Conflict[]): Promise<string[]> {
  if (conflicts.length === 0) return ['no conflicts'];
  return columns(conflicts, [
    { title: 'KEY', cell: ({ key }) => printable(key) },
    { title: 'LOST', cell: ({ loser }) => valueText(loser) },
    { title: 'WRITTEN AT', dropOrder: 1, cell: ({ loser }) => timeText(loser) },
    {
      title: 'WON',
      cell: ({ winner, isOverwritten }) =>
        isOverwritten ? '(overwritten since)' : valueText(winner),
    },
  ]);
}

function valueText({ value, text }: ConflictingWrite): string {
  if (value === null) return '(deleted)';
  const line = text === null ? `(${value.length} bytes)` : oneLine(text);
  return line.length <= charsMax ? line : `${line.slice(0, charsMax - 1)}…`;
}

function timeText({ version }: ConflictingWrite): string {
  return new Date(version.hlc.wallMs).toISOString().slice(0, 19).replace('T', ' ');
}
