// `dsys stop TARGET…`: drains and stops nodes.

import { NodeCommand, waitingFlags } from '../src/ui/cli/cluster/node-action.ts';

export default class Stop extends NodeCommand {
  static override summary = 'drain and stop nodes';
  static override flags = waitingFlags;
  static override examples = ['<%= config.bin %> stop node2', '<%= config.bin %> stop followers'];
  readonly action = 'stop';
}
