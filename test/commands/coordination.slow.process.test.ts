// Tests the commands for transactions, locks, elections and watches on a real cluster.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { processFacts } from '../../src/cluster/processes/processes.ts';
import { childrenOf } from '../cluster/processes/children.ts';
import { Lab } from './lab.ts';

const patiently = { timeout: 120_000, interval: 100 };

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up()).code).toBe(0);
});

afterAll(() => lab.close());

/** The objects that a command with --json has printed so far. */
function linesOf(text: string): Record<string, unknown>[] {
  return text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
}

/** Starts a command and collects what it prints. */
function follow(...args: readonly string[]) {
  const program = lab.start(args);
  const printed = { text: '' };
  program.stdout.on('data', (bytes: Buffer) => {
    printed.text += bytes.toString();
  });
  return { program, printed };
}

/** Runs a command on a terminal. When it has printed `shown`, it gets a signal, or someone types a key. */
async function onTerminal(args: readonly string[], shown: string, next: 'SIGTERM' | '\u0003') {
  const terminal = lab.startOnTerminal(args);
  let text = '';
  terminal.stdout.on('data', (bytes: Buffer) => {
    text += bytes.toString();
  });
  await vi.waitFor(() => expect(text).toContain(shown), patiently);
  const [dsys = 0] = childrenOf().get(terminal.pid ?? 0) ?? [];
  if (next === 'SIGTERM') process.kill(dsys, next);
  else terminal.stdin.write(next);
  return { code: (await terminal).exitCode, text };
}

function descendantsOf(pid: number): readonly number[] {
  const children = childrenOf();
  const below = (parent: number): readonly number[] =>
    (children.get(parent) ?? []).flatMap((child) => [child, ...below(child)]);
  return below(pid);
}

async function holders(): Promise<unknown[]> {
  const { json } = await lab.json(['locks']);
  return (json.at('locks') as { name: string }[]).map(({ name }) => name);
}

describe('txn', () => {
  it('changes all keys or none', async () => {
    const first = await lab.json(['txn', '--put', 'from=10', '--put', 'to=0']);
    expect(first).toMatchObject({ code: 0, json: { value: { committed: true } } });
    const refused = await lab.json(['txn', '--check', 'from=11', '--put', 'to=99']);
    expect(refused.code).toBe(1);
    expect(refused.json.value).toMatchObject({ committed: false, outcome: 'failed' });
    expect((await lab.run(['get', 'to'])).stdout).toBe('0');
    const script = 'check from 10\nincr from -3\nincr to 3\nget to\n';
    const moved = await lab.run(['txn', '-', '--json'], script);
    expect(moved.code).toBe(0);
    expect((await lab.run(['get', 'from'])).stdout).toBe('7');
    expect((await lab.run(['get', 'to'])).stdout).toBe('3');
  });

  it('refuses a line with two readings, and writes nothing', async () => {
    const { code, stdout } = await lab.run(['txn', '-', '--json'], 'put note 1\nput note "hi"');
    expect([code, JSON.parse(stdout).error.message]).toEqual([
      64,
      expect.stringMatching(/^line 2 has two/),
    ]);
    expect((await lab.run(['get', 'note'])).code).toBe(4);
  });

  it('names the line that it does not understand', async () => {
    const { code, stderr } = await lab.run(['txn', '-'], 'put a 1\nmove a b\n');
    expect(code).toBe(64);
    expect(stderr).toMatch(/line 2/);
    expect((await lab.run(['get', 'a'])).code).toBe(4);
  });
});

describe('lock', () => {
  it('runs a command with the token, and passes on its exit code', async () => {
    const run = await lab.run(['lock', 'job', '--', 'sh', '-c', 'echo "$DSYS_LOCK_NAME"; exit 7']);
    expect(run).toMatchObject({ code: 7, stdout: 'job\n' });
    expect(await holders()).toEqual([]);
  });

  it('is held by one process at a time, and status shows it', async () => {
    const holder = follow('lock', 'backup', '--json');
    await vi.waitFor(() => expect(linesOf(holder.printed.text)).toHaveLength(1), patiently);
    const status = await lab.json(['status']);
    expect(status.json.at('locks', 0)).toMatchObject({ name: 'backup' });
    const second = await lab.run(['lock', 'backup', '--timeout', '100ms', '--json', '--', 'true']);
    expect(second.code).toBe(5);
    expect(JSON.parse(second.stdout)).toMatchObject({ error: { code: 'lock-held' } });
    holder.program.kill('SIGINT');
    expect((await holder.program).exitCode).toBe(130);
    expect(await holders()).toEqual([]);
  });

  it('stops its command on Ctrl-C, and releases the lock', async () => {
    const holder = follow('lock', 'long', '--', 'sh', '-c', 'echo started; exec tail -f /dev/null');
    await vi.waitFor(() => expect(holder.printed.text).toBe('started\n'), patiently);
    holder.program.kill('SIGINT');
    // The command ended by the same signal.
    expect((await holder.program).exitCode).toBe(130);
    expect(await holders()).toEqual([]);
  });

  it('ends everything that its command has started when the lock is lost', async () => {
    const script = 'echo started; tail -f /dev/null; echo done';
    const holder = follow('lock', 'deep', '--ttl', '5s', '--', 'sh', '-c', `sh -c '${script}'; :`);
    await vi.waitFor(() => expect(holder.printed.text).toBe('started\n'), patiently);
    const started = await vi.waitFor(() => {
      const pids = descendantsOf(holder.program.pid ?? 0);
      // Two shells, tail, and the reaper.
      expect(pids).toHaveLength(4);
      return pids;
    }, patiently);
    await lab.run(['pause', 'all']);
    const { exitCode, stderr } = await holder.program;
    await lab.run(['resume', 'all']);
    expect((await lab.run(['wait', '--for', 'converged', '--timeout', '3m'])).code).toBe(0);
    expect(exitCode).toBe(1);
    expect(stderr).toContain('the lock was lost');
    expect(started.filter((pid) => processFacts(pid).condition !== 'gone')).toEqual([]);
  });

  it('passes on a signal on a terminal, too, and takes Ctrl-C as a normal end', async () => {
    // A shell runs its trap only when its child has ended, so the child must exist before the signal.
    const loop = 'while :; do sh -c "echo started; exec sleep 100"; done';
    const trap = `trap "echo bye; exit 3" TERM; ${loop}`;
    const killed = await onTerminal(['lock', 'tty', '--', 'sh', '-c', trap], 'started', 'SIGTERM');
    expect(killed).toMatchObject({ code: 3, text: expect.stringContaining('bye') });
    const stopped = await onTerminal(['lock', 'tty'], 'Ctrl-C', '\u0003');
    expect(stopped).toMatchObject({ code: 130, text: expect.stringContaining('released tty') });
    expect(stopped.text).not.toContain('✖');
    const int = `trap "echo once; sleep 0.1; exit 4" INT; ${loop}`;
    const typed = await onTerminal(['lock', 'tty', '--', 'bash', '-c', int], 'started', '\u0003');
    expect(typed.code).toBe(4);
    expect(typed.text.match(/once/g)).toHaveLength(1);
  });

  it('protects against a paused holder: its token is refused later', async () => {
    const write = 'dsys put --fence "$DSYS_LOCK_NAME:$DSYS_LOCK_TOKEN" balance';
    const first = follow('lock', 'account', '--ttl', '1s', '--json');
    await vi.waitFor(() => expect(linesOf(first.printed.text)).toHaveLength(1), patiently);
    const token = linesOf(first.printed.text)[0]?.token;
    first.program.kill('SIGSTOP');
    const second = await lab.shell(`export -f dsys; dsys lock account -- bash -c '${write} 200'`);
    expect(second).toMatchObject({ code: 0, stderr: '' });
    const late = await lab.json(['put', 'balance', '100', '--fence', `account:${token}`]);
    expect(late).toMatchObject({ code: 1, json: { value: { error: { code: 'fenced' } } } });
    expect((await lab.run(['get', 'balance'])).stdout).toBe('200');
    first.program.kill('SIGCONT');
    expect((await first.program).exitCode).toBe(1);
    expect(linesOf(first.printed.text).at(-1)).toMatchObject({ error: { code: 'lock-lost' } });
  });
});

describe('elect', () => {
  it('has one winner, and shows the next one', async () => {
    const watcher = follow('elect', 'scheduler', '--json');
    const values = () => linesOf(watcher.printed.text).map(({ value }) => value);
    await vi.waitFor(() => expect(values()).toEqual([null]), patiently);
    const first = follow('elect', 'scheduler', '--candidate', 'a');
    await vi.waitFor(() => expect(values()).toEqual([null, 'a']), patiently);
    const second = follow('elect', 'scheduler', '--candidate', 'b');
    first.program.kill('SIGINT');
    expect((await first.program).exitCode).toBe(130);
    await vi.waitFor(() => expect(values().at(-1)).toBe('b'), patiently);
    second.program.kill('SIGINT');
    await second.program;
    watcher.program.kill('SIGINT');
    expect((await watcher.program).exitCode).toBe(130);
  });
});

describe('watch', () => {
  it('shows each change once, also after a failover', async () => {
    const watcher = follow('watch', '--prefix', 'seen:', '--json');
    const seen = () => linesOf(watcher.printed.text).map(({ value }) => value);
    // Nothing is printed before the first change, so write until one is seen.
    for (let n = 0; seen().length === 0; n++) await lab.run(['put', 'seen:first', `early ${n}`]);
    expect((await lab.run(['put', 'seen:a', '1'])).code).toBe(0);
    await lab.run(['kill', 'leader']);
    expect((await lab.run(['put', 'seen:a', '2', '--timeout', '20s'])).code).toBe(0);
    expect((await lab.run(['del', 'seen:a', '--timeout', '20s'])).code).toBe(0);
    await vi.waitFor(() => expect(seen().slice(-3)).toEqual(['1', '2', null]), patiently);
    watcher.program.kill('SIGINT');
    expect((await watcher.program).exitCode).toBe(130);
    await lab.run(['start', 'all']);
    const first = linesOf(watcher.printed.text).find(({ value }) => value === '1');
    const cursor = String(first?.cursor);
    const again = ['watch', '--prefix', 'seen:', '--limit', '2', '--json', '--from', cursor];
    expect(linesOf((await lab.run(again)).stdout).map(({ value }) => value)).toEqual(['2', null]);
  });

  it('refuses a cursor that it does not know', async () => {
    const { code, json } = await lab.json(['watch', 'k', '--from', 'yesterday']);
    expect(code).toBe(64);
    expect(json.at('error', 'hint')).toBeTruthy();
  });
});

describe('a value with a TTL', () => {
  it('is deleted on all nodes', async () => {
    expect((await lab.run(['put', 'token', 'x', '--ttl', '300ms'])).code).toBe(0);
    await vi.waitFor(async () => expect((await lab.run(['get', 'token'])).code).toBe(4), patiently);
    expect((await lab.run(['wait', '--for', 'converged'])).code).toBe(0);
  });
});
