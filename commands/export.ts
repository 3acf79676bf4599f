// `dsys export FORMAT`: writes files for other programs: those that run a production etcd cluster, and
// those that monitor a cluster of dsys.

import { openCluster } from '../src/cluster/cluster.ts';
import { assert } from '../src/core/model/assert.ts';
import { advice, dsys, usageError } from '../src/foundation/errors.ts';
import { ranges } from '../src/foundation/home/settings.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import {
  type Deployment,
  type Exported,
  forCompose,
  forGrafana,
  forKubernetes,
  forPrometheus,
  forSystemd,
  forTraces,
  writeExported,
} from '../src/harness/inspection/export.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultNodes = 3;

interface ExportFlags extends Deployment {
  readonly name?: string | undefined;
  readonly nodes?: number | undefined;
  readonly hosts?: string | undefined;
}

const formats: Readonly<Record<string, (flags: ExportFlags) => Exported | Promise<Exported>>> = {
  compose: (flags) => forCompose(flags.nodes ?? defaultNodes, flags),
  systemd: (flags) => forSystemd(machinesIn(flags.hosts ?? ''), flags),
  kubernetes: (flags) => forKubernetes(flags.nodes ?? defaultNodes, flags),
  prometheus: async ({ name }) => forPrometheus(await openCluster(name)),
  grafana: async ({ name }) => forGrafana(await openCluster(name)),
  traces: async ({ name }) => forTraces(await openCluster(name)),
};

export default class Export extends DsysCommand<typeof Export> {
  static override summary = 'write deployment files, dashboards or traces';
  static override description =
    'compose, systemd and kubernetes run a new etcd cluster, with TLS. prometheus and grafana monitor ' +
    'an existing cluster of dsys, and traces are its latest operations for OpenTelemetry.';
  static override group = 'cluster';
  static override args = {
    format: Args.string({
      required: true,
      ignoreStdin: true,
      options: Object.keys(formats),
      description: Object.keys(formats).join(', '),
    }),
  };
  static override flags = {
    ...clusterFlag,
    nodes: numberFlag({ description: 'number of servers (default 3)', ...ranges.nodes })({
      char: 'n',
    }),
    hosts: Flags.string({
      description: 'systemd: the IP address at which each server listens',
      helpValue: 'a,b,c',
    }),
    tls: Flags.boolean({
      allowNo: true,
      description: 'require certificates (default); with --no-tls, anyone can read and write',
    }),
    dir: Flags.string({
      description: 'directory for the files (default: this one)',
      helpValue: 'DIR',
    }),
  };
  static override examples = [
    '<%= config.bin %> export compose',
    '<%= config.bin %> export systemd --hosts 10.0.0.1,10.0.0.2,10.0.0.3',
    '<%= config.bin %> export prometheus',
  ];

  async execute({ args, flags }: Input<typeof Export>): Promise<CommandResult> {
    const directory = flags.dir ?? '.';
    refuseUnusedFlags(args.format, flags);
    const exported = await formats[args.format]?.({ ...flags, tls: flags.tls ?? true, directory });
    assert(exported !== undefined, 'the parser accepts only known formats');
    const { steps, url, warnings } = exported;
    const paths = writeExported(directory, exported);
    return {
      json: { format: args.format, files: paths, url, steps },
      ...(warnings && { warnings }),
      text: () => [
        `wrote ${paths.join(' ')}`,
        ...steps.map((step) => `  start it  ${step}`),
        ...(url === null ? [] : [formatAdvice(advice`  use it    ${dsys`attach prod ${url}`}`)]),
      ],
      names: paths,
    };
  }
}

const formatsOfFlags = {
  tls: ['compose', 'systemd', 'kubernetes'],
  nodes: ['compose', 'kubernetes'],
  hosts: ['systemd'],
};

function refuseUnusedFlags(format: string, flags: object): void {
  for (const [flag, used] of Object.entries(formatsOfFlags))
    if (Reflect.get(flags, flag) !== undefined && !used.includes(format))
      throw usageError(`--${flag} is for ${used.join(', ')}, not for ${format}`, 'leave it out');
}

function machinesIn(hosts: string): readonly string[] {
  const machines = hosts.split(/[\s,]+/).filter((host) => host !== '');
  if (machines.length > 0) return machines;
  throw usageError(
    'systemd needs the machines of the servers',
    advice`name them: ${dsys`export systemd --hosts 10.0.0.1`},10.0.0.2,10.0.0.3`,
  );
}
