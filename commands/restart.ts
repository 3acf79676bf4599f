// `dsys restart TARGET…`: stops and starts nodes.

import { NodeCommand, waitingFlags } from '../src/ui/cli/cluster/node-action.ts';

export default class Restart extends NodeCommand {
  static override summary = 'stop and start nodes';
  static override flags = waitingFlags;
  static override examples = ['<%= config.bin %> restart leader'];
  readonly action = 'restart';
}
