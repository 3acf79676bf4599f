// Runs the solution of a stage, or a bug: `node main.mjs 4`, `node main.mjs figure-8`.

import * as bugs from './bugs.mjs';
import { on, reply } from './node.mjs';
import { OneNode } from './stage1.mjs';
import { Election } from './stage2.mjs';
import { Replication } from './stage3.mjs';
import { Commit } from './stage4.mjs';
import { Reads } from './stage5.mjs';
import { Persistence } from './stage6.mjs';

const programs = {
  1: OneNode,
  2: Election,
  3: Replication,
  4: Commit,
  5: Reads,
  6: Persistence,
  'cas-creates': bugs.CasCreates,
  'double-vote': bugs.DoubleVote,
  'index-only': bugs.IndexOnly,
  'figure-8': bugs.Figure8,
  'stale-leader': bugs.StaleLeader,
  'forgotten-vote': bugs.ForgottenVote,
};

const name = process.argv[2];
if (!Object.hasOwn(programs, name)) {
  console.error(`the argument must be one of ${Object.keys(programs).join(', ')}`);
  process.exit(64);
}

on('init', (request) => {
  new programs[name]().start();
  reply(request, { type: 'init_ok' });
});
