// Runs one case of the contract suite on the real network and on the simulated one. A case logs what each
// side sees. The order between two sides depends on timing, so each has its own list.

import { type EventEmitter, once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { tmpdir } from 'node:os';
import { simulate } from '../../../src/simulation/programs/simulate.ts';

export type Logs = Record<string, unknown[]>;

export interface Context {
  log(side: string, ...values: unknown[]): void;
  /** Logs these events, and resolves after the last of them. */
  watch(side: string, emitter: EventEmitter, events: string): Promise<void>;
  /** Listens on a free port of the loopback interface until the case ends. */
  listen(server: Server): Promise<{ port: number; host: string; url: string }>;
}

export type Case = (context: Context) => Promise<unknown>;

/** Errors by the members that programs look at; ports differ between runs. */
function plain(value: unknown): unknown {
  if (value instanceof Buffer) return value.toString();
  if (!(value instanceof Error || value instanceof DOMException)) return value;
  const { name, message, code, errno, syscall, cause } = value as NodeJS.ErrnoException;
  const text = message.replaceAll(/\d{4,5}/g, 'PORT');
  return { name, text, code, errno, syscall, cause: plain(cause) };
}

async function logsOf(run: Case): Promise<Logs> {
  const logs: Logs = {};
  const servers: Server[] = [];
  const log: Context['log'] = (side, ...values) => {
    logs[side] = [...(logs[side] ?? []), values.map(plain)];
  };
  const watch: Context['watch'] = (side, emitter, events) =>
    new Promise((resolve) => {
      for (const event of events.split(' '))
        emitter.on(event, (value) => {
          const isShown =
            value instanceof Error || value instanceof Buffer || typeof value === 'boolean';
          log(side, event, ...(isShown ? [value] : []));
          if (events.endsWith(event)) resolve();
        });
    });
  const listen: Context['listen'] = async (server) => {
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    return { port, host: '127.0.0.1', url: `http://127.0.0.1:${port}` };
  };
  await run({ log, watch, listen });
  const result = structuredClone(logs);
  for (const server of servers) Reflect.get(server.close(), 'closeAllConnections')?.call(server);
  return result;
}

/** The real logs, and those of several seeds, which have different latencies. */
export async function bothWays(run: Case): Promise<{ real: Logs; simulated: Logs[] }> {
  const real = await logsOf(run);
  const simulated: Logs[] = [];
  await simulate({ seeds: 4, faults: [], out: tmpdir() }, async ({ sleep }) => {
    simulated.push(await logsOf(run));
    await sleep(1);
  });
  return { real, simulated };
}
