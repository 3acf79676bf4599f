// A server for tests of stream faults. It responds to each line with one line:
//
//   echo TEXT         TEXT
//   fill N            N bytes
//   count NAME        how often it has got this line
//   name NAME         gives the connection a name; `names` lists those of the open connections
//   port              the port at which it listens
//   forward ADDRESS   from now on, passes everything on to HOST:PORT, or with `peer` to the other node

import { connect, createServer } from 'node:net';

const { DSYS_PORT, DSYS_PEERS } = process.env;
const counts = new Map();
const names = new Map();

function forward(socket, address) {
  const port = Number((address === 'peer' ? DSYS_PEERS : address).split(':')[1]);
  const target = connect({ host: '127.0.0.1', port, noDelay: true });
  target.on('error', () => socket.end());
  socket.removeAllListeners('data').on('close', () => target.destroy());
  socket.pipe(target).pipe(socket);
  return 'forwarding';
}

const commands = {
  echo: (_, text) => text,
  fill: (_, length) => 'x'.repeat(Number(length)),
  count: (_, name) => counts.set(name, (counts.get(name) ?? 0) + 1).get(name),
  name: (socket, name) => names.set(socket, name).size,
  names: () => JSON.stringify([...names.values()]),
  port: () => DSYS_PORT,
  forward,
};

createServer({ noDelay: true }, (socket) => {
  let rest = '';
  socket.on('error', () => socket.destroy()).on('close', () => names.delete(socket));
  socket.on('data', (bytes) => {
    const lines = (rest + bytes).split('\n');
    rest = lines.pop();
    for (const [name, ...words] of lines.map((line) => line.split(' ')))
      socket.write(`${commands[name]?.(socket, words.join(' '))}\n`);
  });
}).listen(DSYS_PORT, '127.0.0.1');
