// Makes a new cluster the default for later commands, and tells the user if another one was the default.

import { advice, dsys } from '../../../foundation/errors.ts';
import {
  defaultBefore,
  keepDefaultVariable,
  selectedInstead,
  useCluster,
} from '../../../foundation/home/home.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';

/** Returns a note on which cluster later commands use, or no lines if the user needs none. */
export async function selectCluster(name: string): Promise<readonly string[]> {
  if (process.env[keepDefaultVariable] !== undefined) {
    const former = defaultBefore(name);
    if (former !== null) useCluster(former);
    return [];
  }
  const before = useCluster(name);
  const overridden = await overrideLines(name);
  if (overridden.length > 0 || before === null) return overridden;
  return [
    `  NOTE      other commands now use cluster ${name};`,
    formatAdvice(advice`            back to the former: ${dsys`use ${before}`}`),
  ];
}

/** Returns a note if DSYS_CLUSTER or ./dsys.yaml makes commands use another cluster than this one. */
export async function overrideLines(name: string): Promise<readonly string[]> {
  const instead = await selectedInstead(name);
  if (instead === null) return [];
  return [
    `  NOTE      other commands use cluster ${instead};`,
    `            for this one: --name ${name}`,
  ];
}
