// Preloaded into a command. It sends the command a signal at one of its steps, and otherwise lists the steps.
// A step is the moment before or after a rename, which is how every file and directory of a cluster changes,
// or a line of progress.

const children = require('node:child_process');
const fs = require('node:fs');

const { step, signal, killsReaper } = JSON.parse(process.env.KILL_AT);
const { renameSync } = fs;
const { spawn } = children;
const write = process.stderr.write.bind(process.stderr);
const reapers = [];
const seen = new Map();

function reach(text) {
  const kind = text.replaceAll(`${process.env.DSYS_HOME}/`, '').replace(/\d+/g, 'N');
  seen.set(kind, (seen.get(kind) ?? 0) + 1);
  const name = `${kind} #${seen.get(kind)}`;
  fs.writeSync(2, `step: ${name}\n`);
  if (name !== step) return;
  if (killsReaper) for (const reaper of reapers) reaper.kill('SIGKILL');
  process.kill(process.pid, signal);
}

fs.renameSync = (from, to) => {
  const isInHome = to.startsWith(process.env.DSYS_HOME) && !to.includes('cache');
  if (isInHome) reach(`before ${to}`);
  renameSync(from, to);
  if (isInHome) reach(`after ${to}`);
};

process.stderr.write = (text, ...rest) => {
  reach(`says ${/[a-z]+/.exec(text)}`);
  return write(text, ...rest);
};

children.spawn = (file, args, options) => {
  const child = spawn(file, args, options);
  if (args[0]?.endsWith('reaper.js')) reapers.push(child);
  return child;
};

require('node:module').syncBuiltinESMExports();
