// `dsys flaky LINK…`: loses some of the messages between nodes.

import { ShareCommand } from '../src/ui/cli/fault.ts';

export default class Flaky extends ShareCommand {
  static override summary = 'lose some of the messages between nodes';
  static override examples = [
    '<%= config.bin %> flaky node1 30%',
    '<%= config.bin %> flaky leader followers',
  ];
  readonly kind = 'flaky';
}
