// A server for `dsys run` in tests. GET /via/HOST:PORT/PATH lets it ask another one; GET /heard lists the
// paths that it was asked for; /hold/HOST:PORT opens a connection and keeps it; /udp/PORT binds a UDP socket;
// /crash throws. Everything else answers with its name and what dsys has told it.

import { createSocket } from 'node:dgram';
import { createServer, get } from 'node:http';
import { connect } from 'node:net';

const heard = [];

createServer({ keepAliveTimeout: 0 }, ({ url }, response) => {
  heard.push(url);
  const port = Number(/\d+$/.exec(url));
  const done = () => response.end('{}');
  if (url === '/crash')
    throw Object.assign(new Error('the pool is broken'), { pool: { ...Array(200).fill(url) } });
  if (url.startsWith('/hold/'))
    connect(port, '127.0.0.1', function () {
      this.write('GET / HTTP/1.1\r\nHost: peer\r\n\r\n');
    })
      .once('data', done)
      .on('error', done);
  else if (url.startsWith('/udp/')) createSocket('udp4').bind(port, '127.0.0.1', done);
  else if (url === '/sick') response.writeHead(503).end();
  else if (url === '/heard') response.end(JSON.stringify(heard));
  else if (url.startsWith('/via/'))
    get(`http://${url.slice('/via/'.length)}`, { agent: false })
      .on('response', (answer) => answer.pipe(response))
      .on('error', ({ code }) => response.end(JSON.stringify({ error: code })));
  else {
    const told = Object.entries(process.env).filter(([name]) => name.startsWith('DSYS_'));
    response.end(JSON.stringify({ ...Object.fromEntries(told), args: process.argv.slice(2) }));
  }
}).listen(process.env.DSYS_PORT, '127.0.0.1');
console.log(`${process.env.DSYS_NODE} starts`);
