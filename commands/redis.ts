// `dsys redis`: serves a running cluster to Redis clients.

import { openCluster } from '../src/cluster/cluster.ts';
import { allowOtherUsers } from '../src/foundation/home/other-users.ts';
import { ranges } from '../src/foundation/home/settings.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag, otherUsersFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultPort = 6379;

export default class Redis extends DsysCommand<typeof Redis> {
  static override summary = 'let Redis clients use a running cluster';
  static override description =
    'Starts a gateway on this machine that speaks the Redis protocol, until dsys down or --stop.';
  static override group = 'data';
  static override flags = {
    ...clusterFlag,
    port: numberFlag({
      description: `port of the gateway (default ${defaultPort})`,
      ...ranges.gatewayPort,
    })(),
    ...otherUsersFlag('let all users of this machine connect'),
    stop: Flags.boolean({
      description: 'stop the gateway',
      exclusive: ['port', 'allow-other-users'],
    }),
  };
  static override examples = ['<%= config.bin %> redis', '<%= config.bin %> redis --port 7000'];

  async execute({ flags }: Input<typeof Redis>): Promise<CommandResult> {
    const { gatewayPort, startGateway, stopGateway } = await import(
      '../src/cluster/processes/gateways.ts'
    );
    const cluster = await openCluster(flags.name);
    const { name } = cluster.paths;
    if (flags.stop) {
      const wasRunning = await stopGateway(cluster.paths, 'redis');
      const text = wasRunning ? 'stopped the Redis gateway' : 'the Redis gateway was not running';
      return { json: { redis: null, wasRunning }, text: () => [text], names: [] };
    }
    const port = flags.port ?? gatewayPort(cluster.paths, 'redis') ?? defaultPort;
    const gateway = await startGateway(cluster, 'redis', port);
    allowOtherUsers(cluster.paths, flags['allow-other-users']);
    return {
      json: { redis: gateway },
      text: () => [
        `cluster ${name} answers Redis clients at 127.0.0.1:${gateway.port}`,
        `  try it    redis-cli -p ${gateway.port} set greeting hello`,
      ],
      names: [String(gateway.port)],
    };
  }
}
