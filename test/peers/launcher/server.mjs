// A set in a file. node1 stores it, and the other nodes forward their requests to the port at which it listens,
// as a server does that has no address to advertise. The setting `flaw` makes it lose writes.

import { appendFileSync, fdatasyncSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const { DSYS_INDEX, DSYS_PORT, DSYS_DIR, DSYS_NODE1_PORT, DSYS_SETTINGS_FLAW: flaw } = process.env;
const path = flaw === 'elsewhere' ? `${DSYS_DIR}/../elements` : `${DSYS_DIR}/elements`;
const file = openSync(path, flaw === 'fragile' ? 'ax' : 'a');

function store({ key, element, asks }) {
  if (asks === 'pid') return process.pid;
  if (element === undefined) {
    const lines = readFileSync(path, 'utf8').split('\n');
    return lines
      .filter((line) => line.startsWith(`${key} `))
      .map((line) => Number(line.split(' ')[1]));
  }
  appendFileSync(file, `${key} ${element}\n`);
  if (flaw !== 'no-sync' && flaw !== 'elsewhere') fdatasyncSync(file);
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
    return await (
      await fetch(`http://127.0.0.1:${DSYS_NODE1_PORT}`, { ...options, signal })
    ).json();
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
