// Types lines with Tab into an interactive shell on a terminal, which has loaded the completion of dsys as
// the help says.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { eventually } from './lab.ts';

/** What is typed after `dsys`, and what the command gets. They need a cluster `lab` of two nodes. */
export const typedLines = {
  'spl\tlea\t--dur\t1s': 'split leader --duration 1s',
  'get k --consistency=q\t--name la\t': 'get k --consistency=quorum --name lab',
  'kill node1,no\t': 'kill node1,node2',
  'check his\t--html=rep\t': 'check history.jsonl --html=report.html',
  'put his\t': 'put his',
};

const setups = {
  bash: ['bash --norc -i', 'eval "$(dsys completion bash)"'],
  zsh: ['zsh -f -i', 'autoload compinit; compinit -u -D; eval "$(dsys completion zsh)"'],
  fish: ['fish --no-config -i', 'dsys completion fish | source'],
} as const;

const entry = new URL('../../bin/dsys.js', import.meta.url).pathname;

export async function completedLines(shell: keyof typeof setups, home: string): Promise<string[]> {
  const cwd = join(home, shell);
  const log = join(cwd, 'log');
  mkdirSync(cwd);
  for (const file of ['history.jsonl', 'report.html']) writeFileSync(join(cwd, file), '');
  // Only completion runs; other commands are logged.
  const program = `[ "$1" = completion ] && exec '${process.execPath}' '${entry}' "$@"; echo "$*" >> log`;
  writeFileSync(join(cwd, 'dsys'), `#!/bin/sh\n${program}\n`, { mode: 0o755 });
  const env = { PATH: `${cwd}:${process.env.PATH}`, HOME: cwd, DSYS_HOME: home, TERM: 'dumb' };
  const [command, setup] = setups[shell];
  const terminal = execa('script', ['--quiet', '--command', command, '/dev/null'], {
    cwd,
    env,
    extendEnv: false,
    reject: false,
  });
  const logged = () => (existsSync(log) ? readFileSync(log, 'utf8').trimEnd().split('\n') : []);
  try {
    const lines = [
      `${setup}; dsys ready`,
      ...Object.keys(typedLines).map((line) => `dsys ${line}`),
    ];
    for (const [at, line] of lines.entries()) {
      terminal.stdin.write(`${line}\n`);
      await eventually(() => logged().length > at);
    }
    return logged().slice(1);
  } finally {
    terminal.stdin.end('exit\n');
    await terminal;
  }
}
