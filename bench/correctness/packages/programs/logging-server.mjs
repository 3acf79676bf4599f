// Logs each request through two transports of pino, and responds with the messages in its log file.

import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import pino from 'pino';

const destination = `${process.env.DSYS_DIR}/logs/app.log`;
const targets = [
  { target: 'pino-pretty', options: { colorize: false } },
  { target: 'pino/file', options: { destination, mkdir: true } },
];
const transport = pino.transport({ targets });
const logger = pino(transport);

transport.once('ready', () => {
  createServer((request, response) => {
    logger.info(`order ${request.url}`);
    logger.flush(() => response.end(JSON.stringify({ log: readFileSync(destination, 'utf8') })));
  }).listen(80);
});
