// Writes the first program in every language, and types the commands that dsys prints for it. Then
// adds code to each, to test the functions that it offers.

import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { packageRoot } from '../../src/foundation/package.ts';
import { languages } from '../../src/harness/maelstrom/starters.ts';
import { Lab } from '../commands/lab.ts';

async function start(language: string) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const tools = join(packageRoot(), 'node_modules/.bin');
  const inHome = (line: string) =>
    lab.shell(`cd "$DSYS_HOME"; export GOCACHE=$PWD/go PATH='${tools}'${delimiter}$PATH; ${line}`);
  const { files, build, command, workload } = JSON.parse(
    (await inHome(`dsys test --new ${language} --json`)).stdout,
  );
  /** Adds code where the program says that timers are started. */
  const addToInit = (code: string) => {
    const path = join(lab.home, files[0]);
    writeFileSync(path, readFileSync(path, 'utf8').replace('Start your timers here.', `\n${code}`));
  };
  const { home } = lab;
  return {
    home,
    inHome,
    addToInit,
    command,
    workload,
    build: build?.replace('npx --yes ', '') ?? 'true',
  };
}

it.each(languages)(
  'the program in %s passes its workload, and is not overwritten',
  async (language) => {
    const { inHome, build, command, workload } = await start(language);
    expect(await inHome(build)).toMatchObject({ code: 0 });
    // Raft needs time for its election.
    const limits = `--duration ${workload === 'echo' ? 1 : 8}s --nodes 2 --timeout 1m --start-timeout 2m`;
    const { stdout } = await inHome(
      `dsys test ${workload} ${limits} --json -- ${command.join(' ')}`,
    );
    expect(JSON.parse(stdout)).toMatchObject({ verdict: 'valid' });
    if (workload === 'echo') expect(JSON.parse(stdout).failed).toBe(0);
    expect((await inHome(`dsys test --new ${language}`)).code).toBe(5);
  },
);

const inJavaScript = `setInterval(async () => {
  publish({ role: 'follower' });
  const first = await rpc(node.peers[0], { type: 'ping' }, 600000);
  const second = await rpc(node.peers[0], { type: 'ignored' }, 1);
  send('c1', { type: 'done', text: first?.text, timedOut: second === null });
}, 10);`;

/** A repeating timer publishes a state, sends two requests, and reports what has become of them. */
const exercises = {
  js: inJavaScript,
  ts: inJavaScript,
  python: `    async def tick():
        publish(role="follower")
        first = await rpc(node.peers[0], timeout=600, type="ping")
        second = await rpc(node.peers[0], timeout=0.001, type="ignored")
        send("c1", type="done", text=first["text"], timedOut=second is None)
    every(0.01, tick)`,
  go: `every(10*time.Millisecond, func() {
    publish(Body{"role": "follower"})
    first := rpc(peers[0], Body{"type": "ping"}, 10*time.Minute)
    second := rpc(peers[0], Body{"type": "ignored"}, time.Millisecond)
    send("c1", Body{"type": "done", "text": first["text"], "timedOut": second == nil})
  })`,
  rust: `node.every(10, |node| {
    node.publish(vec![("role", "follower".into())]);
    node.rpc(node.peers[0].clone(), vec![("type", "ping".into())], 600000, |node, first| {
      let text = first.unwrap()["text"].clone();
      node.rpc(node.peers[0].clone(), vec![("type", "ignored".into())], 1, |node, second| {
        let timed_out = Json::Bool(second.is_none());
        node.send("c1".into(), vec![("type", "done".into()), ("text", text), ("timedOut", timed_out)]);
      });
    });
  });`,
  java: `every(10, () -> {
    publish(Map.of("role", "follower"));
    rpc(peers.get(0), Map.of("type", "ping"), 600000, first ->
      rpc(peers.get(0), Map.of("type", "ignored"), 1, second ->
        send("c1", Map.of("type", "done", "text", first.get("text"), "timedOut", second == null))));
  });`,
};

const init = { type: 'init', msg_id: 1, node_id: 'n1', node_ids: ['n1', 'n2'] };
const lineOf = (src: string, body: object) => `${JSON.stringify({ src, dest: 'n1', body })}\n`;

it.each(Object.entries(exercises))(
  'the program in %s has timers, rpc with a timeout and publish, and ends with its input',
  async (language, code) => {
    const { home, inHome, addToInit, build, command } = await start(language);
    addToInit(code);
    expect(await inHome(build)).toMatchObject({ code: 0 });
    const node = execa(command[0], command.slice(1), { cwd: home, reject: false });
    onTestFinished(() => void node.kill('SIGKILL'));
    node.stdin.write(lineOf('c0', init));
    const reports = [];
    for await (const line of node.iterable()) {
      const { dest, body } = JSON.parse(line);
      if (body.type === 'done') reports.push(body);
      if (reports.length >= 3) node.stdin.end();
      else if (body.type === 'ping') {
        // The network may deliver a response twice.
        const response = lineOf(dest, { type: 'ping_ok', in_reply_to: body.msg_id, text: dest });
        node.stdin.write(response.repeat(2));
      }
    }
    expect(await node).toMatchObject({ exitCode: 0, stderr: 'dsys.state {"role":"follower"}' });
    expect(reports.slice(0, 3)).toMatchObject(Array(3).fill({ text: 'n2', timedOut: true }));
  },
);

it('threads of the program in python do not mix their messages, even without buffering', async () => {
  const { home, addToInit } = await start('python');
  addToInit(`    work = lambda: [send("n2", type="gossip", text="x" * 5000) for _ in range(200)]
    for _ in range(8):
        threading.Thread(target=work).start()`);
  const { stdout } = await execa('python3', ['-u', 'node.py'], {
    cwd: home,
    input: lineOf('c0', init),
  });
  const msgIds = stdout.split('\n').map((line) => JSON.parse(line).body.msg_id);
  expect(new Set(msgIds).size).toBe(8 * 200 + 1);
});

it('an exception in an async function ends the program in python, with its traceback', async () => {
  const { inHome, addToInit } = await start('python');
  addToInit(`    async def fail():
        raise KeyError("a bug")
    spawn(fail)`);
  const { stdout } = await inHome(
    'dsys test echo --nodes 1 --duration 4m --start-timeout 2m --json -- python3 node.py',
  );
  expect(JSON.parse(stdout).error.message).toMatch(/exit code 1.*in fail.*KeyError: 'a bug'/s);
});
