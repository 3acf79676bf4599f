// Runs `dsys run` on the service in depot.cjs, with those of its other services that a test needs.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createPlace, start } from './shop.ts';

export const program = ['node', fileURLToPath(new URL('depot.cjs', import.meta.url))];
export const payments = { command: [...program, 'mock', '{port}'] };
export const worker = { application: true, ports: [], command: [...program, 'worker'] };

export interface Stack {
  readonly services?: Readonly<Record<string, object>>;
  /** Those besides postgres. */
  readonly recipes?: readonly string[];
  readonly schema?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly flags?: readonly string[];
}

export async function searchDepot(path: string, stack: Stack = {}) {
  const { services = {}, recipes = ['redis'], schema = '', env = {}, flags = [] } = stack;
  const place = createPlace();
  const config = {
    recipes: ['postgres', ...recipes],
    setup: [
      [
        'psql',
        '-c',
        `CREATE TABLE items (name text PRIMARY KEY, is_done bool DEFAULT false); ${schema}`,
      ],
    ],
    appEnv: services.payments && { PAYMENTS_URL: 'http://{payments1.address}' },
    services: { web: { application: true, command: program }, ...services },
    requests: { command: ['sh', '-c', path], settle: services.worker ? '1s' : '200ms' },
  };
  writeFileSync(join(place, 'dsys.yaml'), JSON.stringify(config));
  const timeout = flags.includes('--timeout') ? [] : ['--timeout', '60s'];
  const { code, stdout } = await start(['--json', ...timeout, ...flags], { place, env }).ended;
  const result = JSON.parse(stdout);
  const listIds = (findings: { id: string }[] = []) => findings.map(({ id }) => id);
  return {
    ...result,
    code,
    failures: listIds(result.failures),
    doubts: listIds(result.doubts),
    warnings: listIds(result.warnings),
  };
}
