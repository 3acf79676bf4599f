// `dsys snapshot save|restore|ls|rm NAME|FILE`: saves and restores the keys and settings of a cluster.

import { kindOf, openStore } from '../src/cluster/cluster.ts';
import type { Loss } from '../src/cluster/data/formats.ts';
import type { Snapshot } from '../src/cluster/data/snapshot.ts';
import { can } from '../src/database/client/capabilities.ts';
import { readDiskLoss } from '../src/database/faults/lost-disks.ts';
import { advice, type DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { clusterNames } from '../src/foundation/home/home.ts';
import { ranges } from '../src/foundation/home/settings.ts';
import { formatAdvice, formatAdviceForProgram } from '../src/foundation/invocation.ts';
import { count } from '../src/foundation/phrases.ts';
import { formatDuration, formatSize } from '../src/foundation/units.ts';
import { Args, DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { allowFlag, clusterFlag, numberFlag, timeFlag, yesFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult, Output } from '../src/ui/cli/output.ts';
import { columns } from '../src/ui/terminal/columns.ts';
import { warningLines } from '../src/ui/terminal/error-text.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';

const defaultTimeoutMs = 30_000;
const actions = ['save', 'restore', 'ls', 'rm'] as const;

export default class SnapshotCommand extends DsysCommand<typeof SnapshotCommand> {
  static override summary = 'save and restore the data of a cluster';
  static override description =
    'restore makes a new cluster with new ids and keys, and starts it. A stopped cluster with the same ' +
    'name is replaced. After the loss of a majority, save --from rescues the data from the disks that ' +
    'are left, without changing them.';
  static override group = 'data';
  static override args = {
    action: Args.string({
      name: 'ACTION',
      required: true,
      ignoreStdin: true,
      options: [...actions],
      description: 'save, restore, ls or rm',
    }),
    snapshot: Args.string({
      name: 'SNAPSHOT',
      ignoreStdin: true,
      description: 'its name, or a file: anything with a dot or a slash',
    }),
  };
  static override flags = {
    ...clusterFlag,
    from: Flags.string({
      description: 'save: read the disks of these nodes, or of all; needs no quorum',
      helpValue: 'NODE[,NODE]',
    }),
    'base-port': numberFlag({ description: 'restore: first port', ...ranges.basePort })(),
    'bump-versions': Flags.boolean({
      description: 'restore: continue above the old versions and lock tokens (default)',
      allowNo: true,
    }),
    yes: yesFlag('restore: replace a cluster without asking'),
    allow: allowFlag(['siblings', 'unmerged']),
    timeout: timeFlag({ description: 'restore: how long to wait for the start (default 30s)' }),
  };
  static override completions = { snapshot: 'snapshots', from: 'nodes' } as const;
  static override examples = [
    '<%= config.bin %> snapshot save prepared',
    '<%= config.bin %> snapshot restore prepared --name copy',
    '<%= config.bin %> snapshot save exercise.jsonl',
    '<%= config.bin %> snapshot restore exercise.jsonl',
    '<%= config.bin %> snapshot save rescued --from node1',
  ];

  async execute({ args, flags, output }: Input<typeof SnapshotCommand>): Promise<CommandResult> {
    if (flags.from !== undefined && args.action !== 'save') throw misplacedFrom(flags.from);
    if (flags['bump-versions'] !== undefined && args.action !== 'restore')
      throw needsRestore('--[no-]bump-versions', ['--no-bump-versions']);
    if (flags['base-port'] !== undefined && args.action !== 'restore')
      throw needsRestore('--base-port', ['--base-port', String(flags['base-port'])]);
    if (args.action === 'ls') return list();
    const name = expectName(args.action, args.snapshot);
    if (args.action === 'rm') return remove(name);
    if (args.action === 'save') return save(name, flags, output);
    return restore(name, { ...flags, output });
  }
}

function expectName(action: string, name: string | undefined): string {
  if (name !== undefined) return name;
  throw usageError(
    'missing argument: SNAPSHOT',
    advice`for example: ${dsys`snapshot ${action} prepared`}`,
  );
}

function misplacedFrom(from: string): DsysError {
  return usageError(
    '--from works only with save',
    advice`for example: ${dsys`snapshot save rescued --from ${from}`}`,
  );
}

function needsRestore(flag: string, example: readonly string[]): DsysError {
  return usageError(
    `${flag} works only with restore`,
    advice`for example: ${dsys`snapshot restore prepared ${example}`}`,
  );
}

async function list(): Promise<CommandResult> {
  const { listSnapshots } = await import('../src/cluster/data/snapshot.ts');
  const snapshots = await listSnapshots();
  return {
    json: { snapshots },
    text: () => snapshotLines(snapshots),
    names: snapshots.map(({ name }) => name),
  };
}

async function remove(name: string): Promise<CommandResult> {
  const { removeSnapshot } = await import('../src/cluster/data/snapshot.ts');
  removeSnapshot(name);
  return {
    json: { snapshot: { name }, removed: true },
    text: () => [`deleted snapshot ${name}`],
    names: [name],
  };
}

async function save(
  name: string,
  flags: FlagsOf<typeof SnapshotCommand>,
  output: Output,
): Promise<CommandResult> {
  const { pathOf, saveSnapshot, unusedName } = await import('../src/cluster/data/snapshot.ts');
  const { rescueLines } = await import('../src/ui/terminal/rescue-view.ts');
  const cluster = await openStore(flags.name);
  const progress = await output.phases();
  const saving = saveSnapshot(cluster, name, { ...flags, progress });
  const { snapshot, consistent, rescue, warnings } = await saving.finally(() => progress.stop());
  const isRescue = rescue !== undefined || readDiskLoss(cluster.paths, cluster.file) !== null;
  // Under its old name, the new cluster would replace the disks that have survived.
  const renamed = isRescue ? ['--name', unusedName('recovered', clusterNames())] : [];
  const commands = can(kindOf(cluster), 'processes')
    ? advice`${dsys`down`} && ${dsys`snapshot restore ${name} ${renamed}`}`
    : dsys`copy ${clusterNames().includes(name) ? pathOf(name) : name} ${cluster.paths.name}`;
  return {
    json: {
      snapshot,
      consistent,
      ...(rescue && { rescue, hints: [formatAdviceForProgram(commands)] }),
    },
    text: () => [
      `saved ${count(snapshot.keys, 'key')} of cluster ${snapshot.cluster} as ${name}`,
      ...(rescue === undefined
        ? [`  get them back   ${formatAdvice(commands)}`]
        : [...rescueLines(rescue), 'Make a new cluster of it:', `  ${formatAdvice(commands)}`]),
    ],
    names: [name],
    warnings,
  };
}

async function restore(
  snapshot: string,
  flags: {
    readonly name?: string | undefined;
    readonly 'base-port'?: number | undefined;
    readonly 'bump-versions'?: boolean | undefined;
    readonly yes: boolean;
    readonly allow?: readonly Loss[] | undefined;
    readonly timeout?: number | undefined;
    readonly output: Output;
  },
): Promise<CommandResult> {
  const { planRestore, restoreSnapshot } = await import('../src/cluster/data/restore.ts');
  const { selectCluster } = await import('../src/ui/cli/cluster/selection.ts');
  const bumpsVersions = flags['bump-versions'] ?? true;
  await using plan = await planRestore(snapshot, { name: flags.name, bumpsVersions });
  const { name, exists, gatewaySteps: steps } = plan;
  const question = `replace cluster ${name} and all its data by snapshot ${snapshot}?`;
  const port = flags['base-port'] === undefined ? [] : ['--base-port', flags['base-port']];
  const given = [...port, ...(bumpsVersions ? [] : ['--no-bump-versions'])];
  const confirmed = dsys`snapshot restore ${snapshot} --name ${name} ${given} --yes`;
  if (exists && !flags.yes) {
    for (const warning of plan.warnings) flags.output.note(warningLines(warning));
    await confirmOrRefuse(question, confirmed);
  }
  const progress = await flags.output.phases();
  const startedAt = performance.now();
  try {
    const { keys, warnings, versionsAbove } = await interruptible((signal) => {
      const limit = { timeoutMs: flags.timeout ?? defaultTimeoutMs, signal };
      return restoreSnapshot(plan, {
        limit,
        progress,
        basePort: flags['base-port'],
        allow: flags.allow,
      });
    });
    const selection = await selectCluster(name);
    const elapsedMs = Math.round(performance.now() - startedAt);
    const hints = steps.map(formatAdviceForProgram);
    return {
      json: {
        cluster: { name },
        snapshot: { name: snapshot },
        keys,
        versionsAbove,
        elapsedMs,
        hints,
      },
      text: () => [
        `Cluster ${name} is ready with ${count(keys, 'key')} in ${formatDuration(elapsedMs)}`,
        versionsAbove > 0
          ? `Versions and lock tokens continue above ${versionsAbove}.`
          : 'Versions and lock tokens start again, so old ones can match new values.',
        ...selection,
        ...steps.map((step) => `  → ${formatAdvice(step)}`),
      ],
      names: [name],
      warnings,
    };
  } finally {
    progress.stop();
  }
}

async function snapshotLines(snapshots: readonly Snapshot[]): Promise<string[]> {
  if (snapshots.length === 0)
    return [formatAdvice(advice`no snapshots; save one: ${dsys`snapshot save prepared`}`)];
  return columns(snapshots, [
    { title: 'SNAPSHOT', cell: ({ name }) => name },
    { title: 'CLUSTER', cell: ({ cluster }) => cluster },
    { title: 'KEYS', align: 'right', cell: ({ keys }) => String(keys) },
    { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
    { title: 'SAVED', cell: ({ savedAt }) => savedAt.slice(0, 19).replace('T', ' ') },
  ]);
}
