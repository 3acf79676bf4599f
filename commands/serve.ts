// `dsys serve`: offers the keys and the commands of one cluster over HTTP, until Ctrl-C. `dsys up --http`
// runs it in the background, as the cluster's HTTP gateway.

import { listeningFile, stopGateway } from '../src/cluster/processes/gateways.ts';
import { writeFileWhole } from '../src/foundation/atomic-files.ts';
import {
  type ClusterPaths,
  clusterPaths,
  defaultName,
  homeDirectory,
  nameToStart,
  resolveCluster,
} from '../src/foundation/home/home.ts';
import { chosenToken, newToken, storedToken } from '../src/foundation/home/token-file.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag } from '../src/ui/cli/flags.ts';
import { interruptible, untilAborted } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { Gateway } from '../src/ui/http-api/gateway.ts';
import { serveCommands } from '../src/ui/http-api/server.ts';

export default class Serve extends DsysCommand<typeof Serve> {
  static override summary = 'use and control a cluster over HTTP, from any language';
  static override description =
    'Listens on 127.0.0.1 until Ctrl-C. Requests need the token that is printed; DSYS_TOKEN sets it. ' +
    'To keep the server running with the cluster, use dsys up --http PORT.';
  static override group = 'code';
  static override flags = {
    ...clusterFlag,
    port: numberFlag({ description: 'port (default: a free one)', min: 0, max: 65_535 })(),
    stop: Flags.boolean({ description: 'stop the server of dsys up --http', exclusive: ['port'] }),
    // Every background process of a cluster has these two, so that it can be found without its pid file.
    home: Flags.string({ hidden: true }),
    node: Flags.string({ hidden: true, dependsOn: ['home'] }),
  };
  static override examples = [
    '<%= config.bin %> serve',
    '<%= config.bin %> serve --port 7399 --json',
  ];

  async execute({ flags, output }: Input<typeof Serve>): Promise<CommandResult> {
    if (flags.stop) return stop(await resolveCluster(flags.name));
    const paths = clusterPaths((await nameToStart(flags.name)) ?? defaultName);
    const isBackground = flags.node !== undefined;
    const token = (isBackground ? storedToken(paths) : chosenToken()) ?? newToken();
    const gateway = new Gateway(paths.name, this.createCommand);
    const { url, close } = await serveCommands(gateway, token, flags.port ?? null);
    if (isBackground) reportListening(paths, url, output);
    else printAccess({ url, token, cluster: paths.name }, output);
    await interruptible((signal) => untilAborted(signal).then(close));
    return noOutput;
  }
}

function reportListening(paths: ClusterPaths, url: string, output: Output): void {
  // No command could start in the cluster's directory after that was deleted.
  process.chdir(homeDirectory());
  writeFileWhole(listeningFile(paths), `${process.pid}\n`);
  output.line(`${new Date().toISOString()} listening at ${url}`);
}

function printAccess(
  { url, token, cluster }: Record<'url' | 'token' | 'cluster', string>,
  output: Output,
): void {
  const openapi = `${url}/openapi.json`;
  const lines = [
    `Cluster ${cluster} is served at ${url} until Ctrl-C`,
    `  token    ${token}`,
    `  OpenAPI  ${openapi}`,
    `  try it   curl -H 'Authorization: Bearer ${token}' \\\n             ${url}/v1/status`,
  ];
  output.item({ url, token, openapi, cluster }, (output.quiet ? [url, token] : lines).join('\n'));
}

async function stop(paths: ClusterPaths): Promise<CommandResult> {
  const wasRunning = await stopGateway(paths, 'http');
  const text = wasRunning ? 'stopped the HTTP gateway' : 'no server was running in the background';
  return { json: { http: null, wasRunning }, text: () => [text], names: [] };
}
