// `dsys init`: writes a commented dsys.yaml into the current directory.

import { advice, dsys } from '../src/foundation/errors.ts';
import { createConfigFile } from '../src/foundation/home/settings.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Init extends DsysCommand<typeof Init> {
  static override summary = 'write a dsys.yaml with the settings of a cluster';
  static override group = 'cluster';
  static override examples = ['<%= config.bin %> init'];

  async execute(_input: Input<typeof Init>): Promise<CommandResult> {
    const path = createConfigFile();
    return {
      json: { path },
      text: () => [
        `wrote ${path}`,
        formatAdvice(advice`edit it, then start the cluster: ${dsys`up`}`),
      ],
      names: [path],
    };
  }
}
