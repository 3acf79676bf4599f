// `dsys partition`: another name of `dsys split`, as other tools call it. Here, a partition is a share of the
// keys.

import Split from './split.ts';

export default class Partition extends Split {
  static override summary = 'the same as split';
  static override hidden = true;
  static override examples = ['<%= config.bin %> partition node1'];
}
