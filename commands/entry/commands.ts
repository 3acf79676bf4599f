// All commands and their modules, which are loaded on demand.

import { assert } from '../../src/core/model/assert.ts';
import type { AnyCommand, CommandConfig, Config } from '../../src/ui/cli/command.ts';

export interface CommandClass {
  id: string;
  new (argv: string[], config: Config): AnyCommand;
}

export type CommandLoader = () => Promise<{ readonly default: CommandClass }>;

export const commands: Readonly<Record<string, CommandLoader>> = {
  advance: () => import('../advance.ts'),
  attach: () => import('../attach.ts'),
  bench: () => import('../bench.ts'),
  check: () => import('../check.ts'),
  clients: () => import('../clients.ts'),
  completion: () => import('../completion.ts'),
  configure: () => import('../configure.ts'),
  conflicts: () => import('../conflicts.ts'),
  copy: () => import('../copy.ts'),
  corrupt: () => import('../corrupt.ts'),
  del: () => import('../del.ts'),
  demo: () => import('../demo.ts'),
  disk: () => import('../disk.ts'),
  doctor: () => import('../doctor.ts'),
  down: () => import('../down.ts'),
  drop: () => import('../drop.ts'),
  dup: () => import('../dup.ts'),
  elect: () => import('../elect.ts'),
  events: () => import('../events.ts'),
  explain: () => import('../explain.ts'),
  export: () => import('../export.ts'),
  faults: () => import('../faults.ts'),
  flaky: () => import('../flaky.ts'),
  get: () => import('../get.ts'),
  heal: () => import('../heal.ts'),
  incr: () => import('../incr.ts'),
  init: () => import('../init.ts'),
  isolate: () => import('../isolate.ts'),
  join: () => import('../join.ts'),
  kill: () => import('../kill.ts'),
  learn: () => import('../learn.ts'),
  leave: () => import('../leave.ts'),
  lock: () => import('../lock.ts'),
  locks: () => import('../locks.ts'),
  logs: () => import('../logs.ts'),
  ls: () => import('../ls.ts'),
  pause: () => import('../pause.ts'),
  play: () => import('../play.ts'),
  put: () => import('../put.ts'),
  record: () => import('../record.ts'),
  redis: () => import('../redis.ts'),
  reorder: () => import('../reorder.ts'),
  replace: () => import('../replace.ts'),
  replay: () => import('../replay.ts'),
  reset: () => import('../reset.ts'),
  restart: () => import('../restart.ts'),
  resume: () => import('../resume.ts'),
  rm: () => import('../rm.ts'),
  'rolling-restart': () => import('../rolling-restart.ts'),
  run: () => import('../run.ts'),
  scan: () => import('../scan.ts'),
  serve: () => import('../serve.ts'),
  sim: () => import('../sim.ts'),
  skew: () => import('../skew.ts'),
  slow: () => import('../slow.ts'),
  snapshot: () => import('../snapshot.ts'),
  split: () => import('../split.ts'),
  start: () => import('../start.ts'),
  status: () => import('../status.ts'),
  stop: () => import('../stop.ts'),
  test: () => import('../test.ts'),
  top: () => import('../top.ts'),
  txn: () => import('../txn.ts'),
  ui: () => import('../ui.ts'),
  up: () => import('../up.ts'),
  use: () => import('../use.ts'),
  wait: () => import('../wait.ts'),
  watch: () => import('../watch.ts'),
  workload: () => import('../workload.ts'),
};

export async function createCommand(verb: string, argv: readonly string[]): Promise<AnyCommand> {
  const load = commands[verb];
  assert(load !== undefined, `${verb} must be a command`);
  const { default: CommandClass } = await load();
  CommandClass.id = verb;
  return new CommandClass([...argv], commandConfig as Config);
}

/**
 * The part of oclif's configuration that commands need. Loading the full configuration would take longer than
 * running a command.
 */
const commandConfig: Partial<CommandConfig> = {
  createCommand,
  bin: 'dsys',
  // dsys has no hooks.
  runHook: async () => ({ successes: [], failures: [] }),
};
