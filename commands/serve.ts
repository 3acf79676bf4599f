// `dsys serve`: offers the commands for one cluster over HTTP, until Ctrl-C.

import { usageError } from '../src/foundation/errors.ts';
import { assertClusterName, defaultName, nameToStart } from '../src/foundation/home/home.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag } from '../src/ui/cli/flags.ts';
import { interruptible, untilAborted } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import { serveCommands } from '../src/ui/http-api/server.ts';
import { newToken } from '../src/ui/viewer/local-server.ts';

export default class Serve extends DsysCommand<typeof Serve> {
  static override summary = 'let your tests control a cluster over HTTP, in any language';
  static override description =
    'Listens on 127.0.0.1 until Ctrl-C. Requests need the token that is printed; DSYS_TOKEN sets it.';
  static override group = 'code';
  static override flags = {
    ...clusterFlag,
    port: numberFlag({ description: 'port (default: a free one)', min: 0, max: 65_535 })(),
  };
  static override examples = [
    '<%= config.bin %> serve',
    '<%= config.bin %> serve --port 7399 --json',
  ];

  async execute({ flags, output }: Input<typeof Serve>): Promise<CommandResult> {
    const cluster = assertClusterName((await nameToStart(flags.name)) ?? defaultName);
    const token = tokenOf(process.env.DSYS_TOKEN);
    const { url, close } = await serveCommands(cluster, token, flags.port ?? null);
    const openapi = `${url}/openapi.json`;
    const lines = [
      `Cluster ${cluster} is served at ${url} until Ctrl-C`,
      `  token    ${token}`,
      `  OpenAPI  ${openapi}`,
      `  try it   curl -H 'Authorization: Bearer ${token}' \\\n             ${url}/v1/status`,
    ];
    output.item({ url, token, openapi, cluster }, (output.quiet ? [url, token] : lines).join('\n'));
    await interruptible((signal) => untilAborted(signal).then(close));
    return noOutput;
  }
}

/** Returns the given token or a new one. A token may contain only the characters of RFC 6750. */
function tokenOf(given = ''): string {
  if (/^[\w.~+/=-]*$/.test(given)) return given || newToken();
  const message = 'DSYS_TOKEN has a character that a header cannot carry';
  throw usageError(message, 'use letters and digits');
}
