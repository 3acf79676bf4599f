// `dsys record on|off`: records what people and programs do, for `dsys check`.

import { openStore } from '../src/cluster/cluster.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import {
  endRecording,
  readBackWrites,
  readRecording,
  startRecording,
} from '../src/harness/runs/stored/recording.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { omissionText, uncheckedEvidence } from '../src/verification/checkers/evidence.ts';

export default class RecordCalls extends DsysCommand<typeof RecordCalls> {
  static override summary = 'record what your programs read and write, for dsys check';
  static override description =
    'Records the reads, writes and transactions of commands and programs, including Redis clients.';
  static override group = 'code';
  static override args = {
    state: Args.string({
      name: 'STATE',
      required: true,
      ignoreStdin: true,
      options: ['on', 'off'],
      description: 'on or off',
    }),
  };
  static override flags = { ...clusterFlag };
  static override examples = ['<%= config.bin %> record on', '<%= config.bin %> record off'];

  async execute({ args, flags }: Input<typeof RecordCalls>): Promise<CommandResult> {
    const cluster = await openStore(flags.name);
    if (args.state === 'on') {
      const isNew = startRecording(cluster);
      return {
        json: { recording: true },
        text: () => [
          formatAdvice(
            `${isNew ? 'recording' : 'already recording'}; end it with: dsys record off`,
          ),
        ],
        names: [],
      };
    }
    const doubt = await readBackWrites(cluster, readRecording(cluster).calls);
    return presentEnd(endRecording(cluster, doubt));
  }
}

function presentEnd({
  run,
  operations,
  excluded,
  context,
  answered,
}: ReturnType<typeof endRecording>): CommandResult {
  const evidence = uncheckedEvidence({ operations, answered }, { ...context, run: run.name });
  return {
    json: { recording: false, run: run.name, history: run.history, operations, excluded, evidence },
    text: () => [
      formatAdvice(`recorded ${operations} operations as run ${run.name}; check it: dsys check`),
      ...(context.omitted ?? []).map((each) => `left out: ${omissionText(each)}`),
      ...evidence.warnings.map((warning) => `warning: ${warning}`),
    ],
    names: [run.name],
  };
}
