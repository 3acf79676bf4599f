// `dsys heal [ID]`: ends one fault, or all. It neither starts nor resumes nodes, but says how to.

import { openCluster } from '../src/cluster/cluster.ts';
import { clusterFacts } from '../src/cluster/faults/cluster-facts.ts';
import { faultWarnings } from '../src/cluster/faults/fault-warnings.ts';
import { countedFaultReport, endFaults, unmatchedRules } from '../src/cluster/faults/faults.ts';
import { nodeSteps } from '../src/database/faults/diagnosis.ts';
import { formatAdvice, formatAdviceForProgram } from '../src/foundation/invocation.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { endedFaultLine, hintLine } from '../src/ui/terminal/status-view.ts';

export default class Heal extends DsysCommand<typeof Heal> {
  static override summary = 'end all faults, or one; does not start or resume nodes';
  static override group = 'break';
  static override args = {
    id: Args.string({ name: 'ID', ignoreStdin: true, description: 'such as f3; see dsys faults' }),
  };
  static override flags = clusterFlag;
  static override completions = { id: 'faults' } as const;
  static override examples = ['<%= config.bin %> heal', '<%= config.bin %> heal f3'];

  async execute({ args, flags, output }: Input<typeof Heal>): Promise<CommandResult> {
    const cluster = await openCluster(flags.name);
    for (const warning of unmatchedRules(cluster, args.id)) output.note(`warning: ${warning}`);
    const warnings = faultWarnings(cluster);
    const faults = await endFaults(cluster, args.id ?? null);
    const ended = faults.map((fault) => countedFaultReport(cluster, fault));
    const steps = nodeSteps(clusterFacts(cluster));
    return {
      json: { ended, hints: steps.map(formatAdviceForProgram) },
      text: () => [
        ...(ended.length === 0 ? ['no faults'] : ended.map(endedFaultLine)),
        ...steps.map((step) => hintLine(formatAdvice(step))),
      ],
      names: ended.map(({ id }) => id),
      warnings: [
        ...warnings.filter((warning) => ended.some(({ id }) => warning.faults.includes(id))),
        // Warn about lost ports, because the proxy has just tried to reopen those that a fault had closed.
        ...faultWarnings(cluster).filter(({ kind }) => kind === 'port-lost'),
      ],
    };
  }
}
