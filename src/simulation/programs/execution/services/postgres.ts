// PostgreSQL as a service of a simulation. Its program only passes bytes between simulated sockets and the
// real server's backends, so a crash aborts the open transactions and keeps the committed ones.
//
//   driver ─► simulated socket ─► postgres-listener.ts ─► postgres-sessions.ts ─► ../../postgres/server.ts
//                                 (startup, TLS, cancel)   (whose turn it is)      (the real backends)
//                                                      injection/backend-site.ts (faults and steps)

import { expectAmong, wrongArgument } from '../../../../foundation/input/arguments.ts';
import { account } from '../../../../verification/postgres/sessions.ts';
import { WriteLog } from '../../../../verification/postgres/write-log.ts';
import { OwnSessions } from '../../../postgres/own-sessions.ts';
import { PostgresServer } from '../../../postgres/server.ts';
import type { Setup } from '../../../postgres/setup.ts';
import { connectionVariables, port } from '../../../postgres/variables.ts';
import { addDataFile } from '../../../search/fingerprints.ts';
import { resolveGivenFile } from '../../given-file.ts';
import { BackendSite } from '../injection/backend-site.ts';
import { cannotConnectNow, listenAsPostgres } from './postgres-listener.ts';
import { Sessions } from './postgres-sessions.ts';
import { PostgresUsage } from './postgres-usage.ts';
import type { Service } from './service.ts';

const host = 'postgres';
const url = `postgres://${account}:${account}@${host}:${port}/${account}`;

/** For this last part of its outage, a server that has crashed listens, but is still starting up. */
const startupShare = 0.4;

const adminShutdown = '57P01';
/** The SQLSTATEs of the timeouts for statements, locks, idle transactions, transactions and idle sessions. */
const timeouts = ['57014', '55P03', '25P03', '25P04', '57P05'];

export const postgres: Service = {
  title: 'PostgreSQL',
  url,
  variables: connectionVariables(url, host),
  create(option, epochMs, logsRows) {
    const setup = parseSetup(option);
    if (typeof setup === 'string') addDataFile(setup);
    const server = new PostgresServer(setup, epochMs, logsRows);
    return {
      reset: () => server.reset(),
      close: () => server.close(),
      createWriteLog: (run) => new WriteLog(server, new OwnSessions(server, run), run.activity),
      createProgram(run) {
        const sessions = new Sessions(server, run);
        let readyMs = 0;
        return {
          usage: new PostgresUsage(host),
          onCrash(outageMs) {
            readyMs = run.scheduler.nowMs + outageMs;
            run.atHeal(() => {
              readyMs = 0;
            });
            return outageMs - Math.floor(outageMs * startupShare);
          },
          serve(_, site) {
            sessions.observer = new BackendSite(site, sessions, run);
            site.guest.atEnd(() => sessions.terminateAll());
            listenAsPostgres({
              host,
              port,
              guest: site.guest,
              network: run.network,
              sessions,
              mainDatabase: server.mainDatabase,
              isStartingUp: () => run.scheduler.nowMs < readyMs,
            });
          },
        };
      },
    };
  },
  explainError({ error }, connection, history) {
    if (error?.code === adminShutdown) return history.faultThatBroke(connection);
    if (error?.code === cannotConnectNow && error.isFatal) return 'crash';
    // NOWAIT fails with the same code as lock_timeout, but has not waited for anything.
    if (!error || !timeouts.includes(error.code) || error.text.includes('could not obtain lock'))
      return null;
    return (
      history.explainWait(error.busySinceMs) ?? history.explainSilence(host, error.busySinceMs)
    );
  },
};

function parseSetup(option: unknown): Setup | null {
  if (option === true) return null;
  if (typeof option !== 'object' || option === null || Array.isArray(option))
    throw wrongArgument('postgres', 'true, false or { setup }', option);
  for (const name of Object.keys(option)) expectAmong('option of postgres', name, ['setup']);
  const { setup } = option as { readonly setup?: unknown };
  if (setup === undefined) return null;
  if (typeof setup === 'function') return setup as Setup;
  return resolveGivenFile('the setup of postgres', setup, 'a function, or an SQL file that exists');
}
