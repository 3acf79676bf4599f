// Starts the server of EverShop, without its child processes, so that events stay in their table.

import childProcess from 'node:child_process';

childProcess.spawn = () => ({ on() {}, unref() {} });
await import('./node_modules/@evershop/evershop/dist/bin/start/index.js');
