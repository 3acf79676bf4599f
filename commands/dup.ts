// `dsys dup LINK…`: delivers some of the messages between nodes twice.

import { ShareCommand } from '../src/ui/cli/fault.ts';

export default class Dup extends ShareCommand {
  static override summary = 'duplicate some of the messages between nodes';
  static override examples = ['<%= config.bin %> dup all 50%'];
  readonly kind = 'dup';
}
