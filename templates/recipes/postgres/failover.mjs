// Automatic failover for PostgreSQL, as a cloud provider does it. It needs only the programs of PostgreSQL.
//
//   node failover.mjs monitor            watches the primary over the network, and replaces it
//   node failover.mjs server OPTIONS…    runs postgres, and copies the primary again when it is told to
//
// A failover fences the primary, stops all replication, and promotes the replica that has the most WAL. So
// there are never two primaries, and no commit is lost that has reached a replica. Fencing uses files and
// signals, which no split affects, just as a provider can power off a machine that it cannot reach.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The primary is replaced when it has failed two checks in a row, and for at least this long. */
const downMsMin = 1000;
const checkMsMax = 1000;
const queryMsMax = 3000;
const pollMs = 100;
/** The value of wal_retrieve_retry_interval in dsys.yaml. */
const walRetryMs = 200;

const { env } = process;
const replicas = Array.from({ length: env.DSYS_SETTINGS_REPLICAS }, (_, at) => `replica${at + 1}`);
const nodes = ['primary1', ...replicas];
const urlOf = (node) => `postgres://postgres@${env[`DSYS_${node.toUpperCase()}_ADDRESS`]}/postgres`;
const directoryOf = (node) => env[`DSYS_${node.toUpperCase()}_DIR`];
const log = (text) => console.log(`${new Date().toISOString()} failover: ${text}`);

// The state of the cluster. Only the monitor writes it, so that it can go on after a crash.
//
//   primary      the node that may accept writes, or null during a failover
//   forkedAt     the position in the WAL at which the latest primary was chosen
//   generations  for each node, the number of its data directory; a new number discards its data

const stateFile = join(directoryOf('monitor1'), 'state.json');

function readState() {
  if (fs.existsSync(stateFile)) return JSON.parse(fs.readFileSync(stateFile, 'utf8'));
  return { primary: 'primary1', forkedAt: 0, generations: {} };
}

function writeState(state) {
  fs.writeFileSync(`${stateFile}.new`, JSON.stringify(state), { flush: true });
  fs.renameSync(`${stateFile}.new`, stateFile);
}

const dataOf = (node, { generations }) => join(directoryOf(node), `data-${generations[node] ?? 0}`);

function discardData(state, discarded) {
  const next = discarded.map((node) => [node, (state.generations[node] ?? 0) + 1]);
  return { ...state, generations: { ...state.generations, ...Object.fromEntries(next) } };
}

// The server.

async function serve(node, options) {
  let isStopping = false;
  process.on('SIGHUP', () => {
    isStopping = true;
  });
  while (!isStopping) {
    const state = readState();
    const data = dataOf(node, state);
    if (!fs.existsSync(data)) {
      if (state.primary === null || !(await copyPrimary(node, state))) await sleep(pollMs);
      continue;
    }
    // dsys has ended the previous server, but until the system has reaped it, it would seem to be running.
    fs.rmSync(join(data, 'postmaster.pid'), { force: true });
    const isDiscarded = () => dataOf(node, readState()) !== data;
    const code = await runUntil(['postgres', '-D', data, ...options], data, isDiscarded);
    if (!isDiscarded()) process.exit(code);
  }
}

/** Replaces the node's data with a copy of the primary's. Returns false if that has failed. */
async function copyPrimary(node, state) {
  log(`copying the data of ${state.primary}`);
  const directory = directoryOf(node);
  for (const name of fs.readdirSync(directory))
    fs.rmSync(join(directory, name), { recursive: true, maxRetries: 10 });
  // With a slot, the backup would acknowledge commits like a synchronous replica.
  const command = ['pg_basebackup', '-D', 'copy', '--no-slot', '--checkpoint=fast'];
  const source = [
    '--write-recovery-conf',
    '-d',
    `${urlOf(state.primary)}?application_name=${node}`,
  ];
  const isOutdated = () => readState().primary !== state.primary;
  if ((await runUntil([...command, ...source], directory, isOutdated)) !== 0) return false;
  fs.renameSync(join(directory, 'copy'), dataOf(node, state));
  return true;
}

/** Runs a program, and ends it as soon as it is no longer wanted. Resolves to its exit code. */
async function runUntil([program, ...args], cwd, isUnwanted) {
  const child = spawn(program, args, { cwd, stdio: 'inherit' });
  const stop = () => child.kill('SIGINT');
  process.on('SIGHUP', stop);
  const check = () => isUnwanted() && child.kill(program === 'postgres' ? 'SIGQUIT' : 'SIGTERM');
  // Check at once, because the monitor may have looked for this process just before it existed.
  check();
  const timer = setInterval(check, pollMs);
  const [code] = await once(child, 'exit');
  clearInterval(timer);
  process.off('SIGHUP', stop);
  return code ?? 1;
}

// The monitor.

async function monitor() {
  const inRole = new Set();
  let failedAt = null;
  for (; ; await sleep(2 * pollMs)) {
    const state = readState();
    if (state.primary === null) {
      inRole.clear();
      await elect(state);
      continue;
    }
    const checkedAt = performance.now();
    if ((await run(['pg_isready', '-d', urlOf(state.primary)], checkMsMax)) !== null) {
      failedAt = null;
      await assignRoles(state, inRole);
    } else if (!(await isReplaceable(state))) {
      // The monitor itself may be cut off, so this time does not count against the primary.
      failedAt = null;
    } else if (failedAt === null) {
      failedAt = checkedAt;
    } else if (performance.now() - failedAt >= downMsMin) {
      log(`${state.primary} does not respond`);
      writeState({ ...discardData(state, [state.primary]), primary: null });
      failedAt = null;
    }
  }
}

/** The nodes that may have acknowledged a commit of the primary. A node that is still copying has not. */
function candidatesIn(state) {
  return nodes.filter((node) => node !== state.primary && fs.existsSync(dataOf(node, state)));
}

/**
 * Asks all candidates how much WAL they have. Returns the one with the most, or null if that may lack a
 * commit: if one of them does not respond, or none has caught up since the previous failover.
 */
async function findBest(state, candidates, condition = 'true') {
  const sql = `select pg_last_wal_replay_lsn() - '0/0' where ${condition}`;
  const found = await Promise.all(candidates.map((node) => query(node, sql)));
  if (found.length === 0 || !found.every(Boolean)) return null;
  const positions = found.map(Number);
  const most = Math.max(...positions);
  return most < state.forkedAt ? null : { node: candidates[positions.indexOf(most)], most };
}

async function isReplaceable(state) {
  return (await findBest(state, candidatesIn(state))) !== null;
}

/** True when a replica receives nothing, and waits before it looks for more WAL in its directory. */
const isDrained = `not exists (select from pg_stat_wal_receiver)
  and current_setting('primary_conninfo') = ''
  and exists (select from pg_stat_activity where wait_event = 'RecoveryRetrieveRetryInterval')`;

/** Chooses the next primary. If that is not safe yet, it leaves the state unchanged. */
async function elect(state) {
  for (const node of nodes) fence(node, state);
  const candidates = candidatesIn(state);
  await Promise.all(candidates.map((node) => follow(node, '')));
  if ((await findBest(state, candidates, isDrained)) === null) return;
  // Let each replica look once more, in case the last WAL has arrived just before it began to wait.
  await sleep(walRetryMs + pollMs);
  const best = await findBest(state, candidates, isDrained);
  if (best === null) return;
  log(`promoting ${best.node}, which has the most WAL of ${candidates.join(', ')}`);
  // A copy that has finished meanwhile may have more WAL than the new primary, and could not follow it.
  const others = nodes.filter((node) => !candidates.includes(node));
  writeState({ ...discardData(state, others), primary: best.node, forkedAt: best.most });
}

/** Promotes the primary, and makes the others follow it. Each step can be repeated. */
async function assignRoles(state, inRole) {
  const promote = 'select case when pg_is_in_recovery() then pg_promote() else true end';
  if (!inRole.has(state.primary) && (await query(state.primary, promote)) !== 't') return;
  inRole.add(state.primary);
  for (const node of candidatesIn(state).filter((each) => !inRole.has(each)))
    if (await follow(node, `${urlOf(state.primary)}?application_name=${node}`)) inRole.add(node);
}

async function follow(node, url) {
  const change = `alter system set primary_conninfo = '${url}'`;
  return (await query(node, change, 'select pg_reload_conf()')) !== null;
}

/**
 * Ends every process of PostgreSQL that works on discarded data of the node. A signal to the postmaster
 * alone would let the backends of a paused node serve requests for a moment when it resumes.
 */
function fence(node, state) {
  const directory = fs.realpathSync(directoryOf(node));
  const current = dataOf(node, state).replace(directoryOf(node), () => directory);
  const isFenced = (cwd) => cwd.startsWith(join(directory, 'data-')) && cwd !== current;
  const signaled = new Set();
  // Look again until there is no new process, because the postmaster may just have started one.
  for (let count = -1; count < signaled.size;) {
    count = signaled.size;
    for (const { pid, cwd } of listPostgresProcesses())
      if (isFenced(cwd) && !signaled.has(pid)) {
        signaled.add(pid);
        unlessEnded(() => process.kill(pid, 'SIGQUIT'));
      }
  }
}

/** Lists the processes of PostgreSQL with their working directory, which is their data directory. */
function listPostgresProcesses() {
  if (process.platform !== 'linux') {
    const { stdout, error } = spawnSync('lsof', ['-a', '-c', 'postgres', '-d', 'cwd', '-Fpn']);
    if (error) throw error;
    const found = String(stdout).matchAll(/^p(\d+)\n(?:f.*\n)?n(.*)$/gm);
    return [...found].map(([, pid, cwd]) => ({ pid: Number(pid), cwd }));
  }
  const describe = (pid) =>
    fs.readFileSync(`/proc/${pid}/comm`, 'utf8') === 'postgres\n'
      ? [{ pid, cwd: fs.readlinkSync(`/proc/${pid}/cwd`) }]
      : [];
  const pids = fs.readdirSync('/proc').map(Number).filter(Boolean);
  return pids.flatMap((pid) => unlessEnded(() => describe(pid)) ?? []);
}

/** Returns undefined if the process has ended, or belongs to another user. */
function unlessEnded(work) {
  try {
    return work();
  } catch (error) {
    if (!['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(error.code)) throw error;
  }
}

function query(node, ...statements) {
  const commands = statements.flatMap((each) => ['-c', each]);
  return run(['psql', '-XqAt', '-v', 'ON_ERROR_STOP=1', ...commands, urlOf(node)], queryMsMax);
}

/** Resolves to the output of the program, or to null if it fails or takes too long. */
function run([program, ...args], timeout) {
  return new Promise((resolve) => {
    execFile(program, args, { timeout }, (error, output) => resolve(error ? null : output.trim()));
  });
}

const [role, ...options] = process.argv.slice(2);
await (role === 'monitor' ? monitor() : serve(env.DSYS_NODE, options));
