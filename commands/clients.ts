// `dsys clients refuse|reset|ignore|slow|lose|half-open|readonly NODE…`: faults between clients and a node or
// the Redis gateway, as an application sees them.

import { advice, type DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { clientWays, streamDirections } from '../src/foundation/faults/fault.ts';
import {
  faultFlags,
  nodesArgument,
  runFault,
  streamFlags,
  withDelay,
} from '../src/ui/cli/cluster/fault.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { numberFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const ruleFlags = {
  key: Flags.string({ description: "lose: only for keys with this pattern, such as 'order:*'" }),
  operation: Flags.string({
    description:
      'lose: only put, get, del, incr, transaction, or a Redis command (default: writes)',
  }),
  containing: streamFlags.containing,
  before: Flags.boolean({ description: 'lose: the request instead of the response' }),
};
const ruleNames = Object.keys(ruleFlags) as (keyof typeof ruleFlags)[];

function usage(message: string): DsysError {
  const hint = advice`for example: ${dsys`clients refuse all`}, or ${dsys`clients lose --times 1`}`;
  return usageError(message, hint);
}

export default class Clients extends DsysCommand<typeof Clients> {
  static override summary = 'break or delay the connections between clients and nodes';
  static override group = 'break';
  static override args = {
    how: Args.string({
      name: 'HOW',
      required: true,
      ignoreStdin: true,
      options: [...clientWays],
      description:
        'refuse connections, reset them when a request comes, ignore requests, see them late (slow), ' +
        'execute them and lose the responses, close only one side of each connection (half-open), ' +
        'or refuse writes as Redis does after a failover (readonly)',
    }),
    node: Args.string({
      name: 'NODE',
      multiple: true,
      ignoreStdin: true,
      description: `${nodesArgument.description}, redis`,
    }),
  };
  static override flags = {
    ...faultFlags,
    times: numberFlag({
      description:
        'only the next N requests; for reset, ignore, slow and lose (default: all, but 1 with ' +
        '--key, --operation, --containing or --before)',
      min: 1,
      max: 1_000_000,
    })(),
    after: Flags.boolean({ description: 'reset redis: after the command has taken effect' }),
    ...ruleFlags,
    ...streamFlags,
    direction: Flags.string({
      options: [...streamDirections],
      description:
        'for reset, slow and half-open (default: requests, but both with --bandwidth, --slice or ' +
        '--after-bytes)',
    }),
  };
  static override examples = [
    '<%= config.bin %> clients refuse node1',
    '<%= config.bin %> clients reset leader --times 3',
    '<%= config.bin %> clients slow all 200ms --duration 10s',
    "<%= config.bin %> clients lose --key 'order:*' --times 1",
    '<%= config.bin %> clients readonly redis',
    '<%= config.bin %> clients slow node1 --bandwidth 10KB/s --direction responses',
    '<%= config.bin %> clients reset node1 --after-bytes 1KB --connections 30%',
    '<%= config.bin %> clients lose node1 --containing COMMIT',
  ];

  async execute({ args, flags }: Input<typeof Clients>): Promise<CommandResult> {
    const { checkClientFault, clientFaults, lossRule } = await import(
      '../src/cluster/faults/client-faults.ts'
    );
    const { words, givenMs: delayMs } = withDelay([args.node ?? []].flat());
    const how = clientWays.find((each) => each === args.how) ?? 'refuse';
    const wanted = { ...flags, how, delayMs, afterBytes: flags['after-bytes'] };
    const ofLose = ruleNames.find((name) => flags[name] !== undefined);
    const isRule = how === 'lose' && (ofLose ?? flags.times) !== undefined;
    checkClientFault(wanted);
    if (ofLose && how !== 'lose') throw usage(`--${ofLose} can only be used with lose`);
    if (!isRule && words.length === 0) throw usage('NODE is missing');
    return runFault({
      flags,
      words: words.length === 0 ? [] : [words.join(',')],
      acceptsGateway: true,
      effects: ({ sets }, cluster) =>
        isRule ? [lossRule(cluster, sets.flat(), wanted)] : clientFaults(sets.flat(), wanted),
    });
  }
}
