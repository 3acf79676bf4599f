// Tests process states with real processes.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { busyPorts, isAnswered, randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import {
  effectOf,
  signalProcess,
  spawnNode,
  waitForCondition,
} from '../../../src/cluster/processes/node-process.ts';
import {
  nodeArguments,
  type PidRecord,
  parseProcStat,
  parsePs,
  processFacts,
  readLastAction,
  readPidRecord,
  recordedProcess,
  writeLastAction,
  writePidRecord,
} from '../../../src/cluster/processes/processes.ts';
import { clusterPaths, type NodePaths, nodePaths } from '../../../src/foundation/home/home.ts';
import { ownEnvironment } from '../../../src/foundation/package.ts';
import { nodeOfCommand, processCommand } from '../../../src/foundation/running-programs.ts';

let directory: string;
let child: ChildProcess;
let record: PidRecord;
let paths: NodePaths;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'dsys-process-'));
  child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'], { stdio: 'ignore' });
  const pid = child.pid ?? 0;
  record = { pid, startTime: processFacts(pid).startTime ?? '', startedAt: Date.now() };
  const file = (name: string): string => join(directory, name);
  paths = {
    root: directory,
    identity: file('identity.json'),
    wal: file('wal'),
    state: file('state'),
    log: file('node.log'),
    pid: file('pid'),
    exit: file('exit.json'),
    exitStatus: file('exit-status'),
    lastAction: file('last-action.json'),
    faultsSeen: file('faults-seen.json'),
    powerCut: file('power-cut.json'),
    metricsPort: file('metrics-port'),
  };
});

afterEach(() => {
  child.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true });
});

describe('process states', () => {
  it('are running, paused, running again and gone', async () => {
    expect(recordedProcess(record).condition).toBe('running');
    signalProcess(record, 'SIGSTOP');
    expect(await waitForCondition(record, 'paused', 5000)).toBe(true);
    signalProcess(record, 'SIGCONT');
    expect(await waitForCondition(record, 'running', 5000)).toBe(true);
    expect(signalProcess(record, 'SIGKILL')).toBe(true);
    expect(await waitForCondition(record, 'gone', 5000)).toBe(true);
    expect(signalProcess(record, 'SIGKILL')).toBe(false);
  });

  it('are gone only when the ports are free again', async () => {
    const port = await randomBlock(1);
    // Threads in the middle of a large write exit later than the process itself.
    const threads = `const write = 'for (;;) require("fs").writeFileSync(process.argv[1], Buffer.alloc(5e7))';
      const { Worker } = require('worker_threads');
      for (const name of 'abcd') new Worker(write, { eval: true, argv: ['${directory}/' + name] });
      require('net').createServer().listen(${port}, '127.0.0.1', () => console.log('listens'));`;
    const server = spawn(process.execPath, ['-e', threads], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    await once(server.stdout, 'data');
    const pid = server.pid ?? 0;
    const startTime = processFacts(pid).startTime ?? '';
    server.kill('SIGKILL');
    expect(await waitForCondition({ ...record, pid, startTime }, 'gone', 60_000)).toBe(true);
    expect(await busyPorts([port])).toEqual([]);
  });

  it('are not waited for longer than the timeout', async () => {
    expect(await waitForCondition(record, 'gone', 20)).toBe(false);
  });

  it('prevent a signal to a process with a recorded pid but a different start time', () => {
    const recycled = { ...record, startTime: '1' };
    expect(recordedProcess(recycled).condition).toBe('gone');
    expect(signalProcess(recycled, 'SIGKILL')).toBe(false);
    expect(recordedProcess(record).condition).toBe('running');
  });

  it('include the command line', async () => {
    // `spawn` returns during exec, possibly before the kernel has set the command line.
    await expect.poll(() => processCommand(record.pid)).toContain('setInterval');
  });
});

describe('outside of Linux', () => {
  const platform = Object.getOwnPropertyDescriptor(process, 'platform') as PropertyDescriptor;
  const hasPs = spawnSync('ps', ['-p', '1', '-o', 'lstart=']).status === 0;
  beforeEach(() => Object.defineProperty(process, 'platform', { ...platform, value: 'darwin' }));
  afterEach(() => {
    Object.defineProperty(process, 'platform', platform);
    vi.unstubAllEnvs();
  });

  it.runIf(hasPs)('the start time does not depend on the time zone of the command', () => {
    vi.stubEnv('TZ', 'America/New_York');
    const { startTime } = processFacts(process.pid);
    vi.stubEnv('TZ', 'Asia/Tokyo');
    expect(processFacts(process.pid).startTime).toBe(startTime);
    expect(startTime).toMatch(/^\d{4}-\d\d-\d\dT.*Z$/);
  });

  it('`ps` is understood, also for paused and ended processes', () => {
    const start = 'Thu Dec  3 07:28:48 2026';
    const startTime = '2026-12-03T07:28:48.000Z';
    expect(parsePs(`S    ${start}`)).toEqual({ condition: 'running', startTime });
    expect(parsePs(`T+   ${start}`)).toEqual({ condition: 'paused', startTime });
    expect(parsePs(`Z    ${start}`).condition).toBe('gone');
    expect(parsePs(null).condition).toBe('gone');
  });
});

it('etcd gets no settings from the environment, except for the one that it needs to start', async () => {
  vi.stubEnv('ETCD_NAME', 'other');
  vi.stubEnv('ETCD_UNSUPPORTED_ARCH', 'arm64');
  const cluster = clusterPaths('lab', directory);
  // The program keeps running, because one that ends before it is recorded counts as a failed start.
  const program = `
    console.log(Object.keys(process.env).filter((name) => name.startsWith('ETCD')).join());
    setInterval(() => {}, 1000);`;
  const started = await spawnNode(cluster, 'node1', [process.execPath, '-e', program]);
  vi.unstubAllEnvs();
  try {
    const log = () => readFileSync(nodePaths(cluster, 'node1').log, 'utf8');
    expect(await vi.waitUntil(log, { timeout: 120_000, interval: 5 })).toBe(
      'ETCD_UNSUPPORTED_ARCH\n',
    );
  } finally {
    signalProcess(started, 'SIGKILL');
  }
});

describe('the command line of a node', () => {
  const places = ['two  spaces', '作業\u3000用', 'not\u00a0breaking', 'new\nline', ' at the ends '];
  it.each(places)('is recognized in a directory such as %j', async (name) => {
    const cluster = join(directory, name, 'lab');
    const args = ['-e', 'setInterval(() => {}, 1000)', 'node.cjs', ...nodeArguments(cluster, 'a')];
    const node = spawn(process.execPath, args, { stdio: 'ignore' });
    try {
      // The command line is empty until the kernel has loaded the program.
      const commandOfNode = () => nodeOfCommand(processCommand(node.pid ?? 0) ?? '');
      const found = await vi.waitUntil(commandOfNode, { timeout: 120_000, interval: 5 });
      expect(found).toEqual({ clusterRoot: cluster, node: 'a' });
      const root = join(cluster, 'a');
      const log = join(root, 'node.log');
      mkdirSync(root, { recursive: true });
      writeFileSync(log, '');
      expect(readPidRecord({ ...paths, root, log })?.pid).toBe(node.pid);
    } finally {
      node.kill('SIGKILL');
    }
  });
});

describe('the environment of our programs', () => {
  it('has the size of the heap, but no other options of the caller', () => {
    const options = '--require ./setup.cjs --inspect-brk --max-old-space-size=64';
    const env = { HOME: '/h', NODE_OPTIONS: options, WATCH_REPORT_DEPENDENCIES: '1' };
    expect(ownEnvironment(env)).toEqual({ HOME: '/h', NODE_OPTIONS: '--max-old-space-size=64' });
    expect(ownEnvironment({ NODE_OPTIONS: '--import=./x.js' })).toEqual({});
    const yarn = '--require "/a b/.pnp.cjs" --experimental-loader file:///a%20b/.pnp.loader.mjs';
    expect(ownEnvironment({ NODE_OPTIONS: `${yarn} --require ./x.js` })).toEqual({
      NODE_OPTIONS: yarn,
    });
  });
});

describe('signals', () => {
  it('end a node, pause it or do nothing, as Node.js handles them', () => {
    const effects = (['SIGHUP', 'SIGTERM', 'SIGPIPE', 'SIGUSR1', 'SIGSTOP'] as const).map(effectOf);
    expect(effects).toEqual(['kill', 'kill', 'none', 'none', 'pause']);
  });
});

describe('ports', () => {
  it('are found in use by connecting, as macOS lets two programs bind them', async () => {
    const port = await randomBlock(1);
    expect(await isAnswered(port)).toBe(false);
    const server = createServer().listen(port, '0.0.0.0');
    await once(server, 'listening');
    expect(await isAnswered(port)).toBe(true);
    expect(await busyPorts([port])).toEqual([port]);
    server.close();
  });
});

describe('/proc/<pid>/stat', () => {
  const rest = '1 1 1 0 -1 4 0 0 0 0 0 0 0 0 20 0 1 0 987654 1000 10';

  it('is parsed correctly if the process name contains spaces and parentheses', () => {
    expect(parseProcStat(`7 (a) b) S ${rest}`)).toEqual({
      condition: 'running',
      startTime: '987654',
    });
    expect(parseProcStat(`7 (node) T ${rest}`).condition).toBe('paused');
  });

  it('treats a zombie process as gone', () => {
    expect(parseProcStat(`7 (node) Z ${rest}`)).toEqual({ condition: 'gone', startTime: null });
  });

  it('does not treat a zombie process as gone while other threads of it exit', () => {
    const exiting = rest.replace('20 0 1 0', '20 0 3 0');
    expect(parseProcStat(`7 (node) Z ${exiting}`).condition).toBe('running');
  });
});

describe('process records', () => {
  it('can be written and read again, and are null if absent', () => {
    expect(readPidRecord(paths)).toBeNull();
    expect(readLastAction(paths)).toBeNull();
    writePidRecord(paths, record);
    writeLastAction(paths, record, { action: 'kill', signal: 'SIGKILL' });
    expect(readPidRecord(paths)).toEqual(record);
    const { pid, startTime } = record;
    const wanted = { action: 'kill', signal: 'SIGKILL', pid, startTime };
    expect(readLastAction(paths)).toMatchObject(wanted);
  });
});
