// A set in a file. node1 stores it, and the other nodes forward their requests to the port at which it listens,
// as a server does that has no address to advertise. The setting `flaw` makes it lose writes.

import {
  appendFileSync,
  fdatasyncSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const { DSYS_INDEX, DSYS_PORT, DSYS_DIR, DSYS_NODE1_PORT, DSYS_SETTINGS_FLAW: flaw } = process.env;
const isElsewhere = flaw === 'elsewhere' || flaw === 'only-a-log';
const path = isElsewhere ? `${DSYS_DIR}/../elements` : `${DSYS_DIR}/elements`;
const file = openSync(path, flaw === 'fragile' ? 'ax' : 'a');
const log = flaw.includes('log') ? openSync(`${DSYS_DIR}/log`, 'a') : null;
// Like most servers, this one syncs something while it starts.
fdatasyncSync(log ?? file);

// With the flaw `lucky`, it syncs its first writes together, and then takes no more until it is restarted.
let writesUntilSync = flaw === 'lucky' && readFileSync(path).length === 0 ? 20 : null;

function store({ key, element, asks }) {
  if (asks === 'pid') return process.pid;
  if (element === undefined) {
    const lines = readFileSync(path, 'utf8').split('\n');
    return lines
      .filter((line) => line.startsWith(`${key} `))
      .map((line) => Number(line.split(' ')[1]));
  }
  if (writesUntilSync === 0) throw new Error('full');
  const line = `${key} ${element}\n`;
  if (log !== null) appendFileSync(log, line);
  if (flaw === 'renames-and-logs') fdatasyncSync(log);
  if (flaw.startsWith('renames')) {
    writeFileSync(`${path}.new`, readFileSync(path) + line);
    renameSync(`${path}.new`, path);
    return null;
  }
  appendFileSync(file, line);
  if (writesUntilSync !== null && --writesUntilSync > 0) return null;
  if (flaw === 'late') setImmediate(fdatasyncSync, file);
  else if (flaw !== 'no-sync' && !isElsewhere) fdatasyncSync(file);
  return null;
}

async function forward(request) {
  const options = {
    method: 'POST',
    body: JSON.stringify(request),
    headers: { connection: 'close' },
  };
  const signal = AbortSignal.timeout(500);
  try {
    const response = await fetch(`http://127.0.0.1:${DSYS_NODE1_PORT}`, { ...options, signal });
    if (!response.ok) throw new Error(await response.json());
    return await response.json();
  } catch (error) {
    if (flaw === 'hides-errors' && request.element !== undefined) return null;
    throw error;
  }
}

createServer(async (request, response) => {
  try {
    const body = await json(request);
    response.end(JSON.stringify(DSYS_INDEX === '1' ? store(body) : await forward(body)));
  } catch (error) {
    response.writeHead(500).end(JSON.stringify(error.cause?.code ?? error.message));
  }
}).listen(DSYS_PORT, '127.0.0.1');
