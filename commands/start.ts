// `dsys start TARGET…`: starts nodes and waits until they respond.

import { NodeCommand, waitingFlags } from '../src/ui/cli/cluster/node-action.ts';

export default class Start extends NodeCommand {
  static override summary = 'start nodes that are down';
  static override flags = waitingFlags;
  static override examples = ['<%= config.bin %> start node2', '<%= config.bin %> start all'];
  readonly action = 'start';
}
