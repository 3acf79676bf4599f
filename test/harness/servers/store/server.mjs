// A replicated store that is wrong in the usual way. The leader acknowledges at once and sends its whole state
// to the others later. With elections, a node that hears no node before it takes over, so a split loses writes.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const { DSYS_INDEX, DSYS_PORT, DSYS_PORT_PEER, DSYS_PEERS, DSYS_SETTINGS_ELECTIONS } = process.env;
const index = Number(DSYS_INDEX);
let state = { term: index === 1 ? 1 : 0, leader: 1, values: {} };
let heardAt = performance.now();

const leads = () => state.leader === index;
const isNewer = ({ term, leader }) =>
  term > state.term || (term === state.term && leader <= state.leader);

createServer(async (request, response) => {
  const { key, value, element } = await json(request).catch(() => ({}));
  const isWrite = value !== undefined || element !== undefined;
  if (isWrite && !leads()) return response.writeHead(421).end('"not the leader"');
  if (isWrite) state.values[key] = value ?? [...(state.values[key] ?? []), element];
  response.end(JSON.stringify({ leads: leads(), value: state.values[key] ?? null }));
}).listen(DSYS_PORT, '127.0.0.1');

createServer(async (request, response) => {
  const sent = await json(request).catch(() => null);
  if (sent !== null && isNewer(sent)) [state, heardAt] = [sent, performance.now()];
  response.end();
}).listen(DSYS_PORT_PEER, '127.0.0.1');

setInterval(() => {
  const isLate = performance.now() - heardAt > 500 * index;
  if (!leads() && isLate && DSYS_SETTINGS_ELECTIONS === 'on')
    state = { ...state, term: state.term + 1, leader: index };
  for (const peer of leads() ? DSYS_PEERS.split(',') : [])
    fetch(`http://${peer}`, {
      method: 'POST',
      body: JSON.stringify(state),
      signal: AbortSignal.timeout(300),
    }).catch(() => undefined);
}, 100);
