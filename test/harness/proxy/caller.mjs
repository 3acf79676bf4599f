// Connects to each port that its parent sends. It also has sockets for UDP and for the parent.

import { createSocket } from 'node:dgram';
import { connect } from 'node:net';

process.on('message', (port) => connect(port, '127.0.0.1').on('error', () => undefined));
process.on('disconnect', () => process.kill(process.pid));
createSocket('udp4').bind(0, '127.0.0.1', () => process.send('ready'));
