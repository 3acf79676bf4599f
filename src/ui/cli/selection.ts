// Makes a new cluster the default of later commands, and says so if they have used another one.

import { advice, dsys } from '../../foundation/errors.ts';
import {
  defaultBefore,
  keepDefaultVariable,
  selectedInstead,
  useCluster,
} from '../../foundation/home/home.ts';
import { formatAdvice } from '../../foundation/invocation.ts';

/** Lines that say what later commands use now; none if nothing has changed for them. */
export async function selectCluster(name: string): Promise<readonly string[]> {
  if (process.env[keepDefaultVariable] !== undefined) {
    const former = defaultBefore(name);
    if (former !== null) useCluster(former);
    return [];
  }
  const before = useCluster(name);
  const instead = await selectedInstead(name);
  if (instead !== null)
    return [
      `  NOTE      other commands use cluster ${instead};`,
      `            for this one: --name ${name}`,
    ];
  if (before === null) return [];
  return [
    `  NOTE      other commands now use cluster ${name};`,
    formatAdvice(advice`            back to the former: ${dsys`use ${before}`}`),
  ];
}
