// `dsys pause TARGET…`: suspends processes with SIGSTOP, so that they stop responding without
// exiting.

import { NodeCommand } from '../src/ui/cli/cluster/node-action.ts';

export default class Pause extends NodeCommand {
  static override summary = 'pause nodes (SIGSTOP)';
  static override examples = ['<%= config.bin %> pause leader'];
  readonly action = 'pause';
}
