// `dsys resume TARGET…`: resumes paused processes with SIGCONT.

import { NodeCommand } from '../src/ui/cli/cluster/node-action.ts';

export default class Resume extends NodeCommand {
  static override summary = 'resume paused nodes (SIGCONT)';
  static override examples = ['<%= config.bin %> resume all'];
  readonly action = 'resume';
}
