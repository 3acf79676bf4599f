// The drivers that tests and benchmarks of real servers need, and that do not come with dsys.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

const drivers = ['amqplib@2.4.4', 'mongodb@7.10.1', 'nats@2.29.3'];

/**
 * Returns a project that has them, which it creates in this directory. For a user who cannot reach the npm
 * registry, DSYS_TEST_DRIVERS names one that was prepared before.
 */
export function projectWithDrivers(directory: string): string {
  const prepared = process.env.DSYS_TEST_DRIVERS;
  if (prepared !== undefined) return prepared;
  const project = join(directory, 'drivers');
  mkdirSync(project);
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
  execFileSync('npm', ['install', '--prefix', project, ...flags, ...drivers]);
  return project;
}
