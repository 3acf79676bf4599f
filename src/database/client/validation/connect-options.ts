// Checks the options of `connect`.

import {
  anArray,
  anObject,
  aString,
  oneOf,
  optionsOf,
} from '../../../foundation/input/arguments.ts';
import type { ConnectOptions } from '../api.ts';
import { checkName, invalid } from '../dispatch/requests.ts';

export const connectOptions = optionsOf<ConnectOptions>({
  url: aString,
  cluster: aString,
  home: aString,
  addresses: anArray,
  keys: anObject,
  clusterId: aString,
  consensus: oneOf(['raft', 'pbft']),
  name: aString,
  consistency: aString,
});

/** Also refuses options that would be ignored, because the client might then reach the wrong cluster. */
export function checkConnectOptions(options: ConnectOptions): void {
  connectOptions(options, 'options', 'connect');
  checkName(options.name);
  const given = (...names: (keyof ConnectOptions)[]) =>
    names.filter((name) => options[name] !== undefined);
  const ways = given('url', 'cluster', 'addresses');
  if (ways.length > 1) throw invalid(`connect: ${ways.join(' and ')} cannot be combined`);
  const [unused] = options.addresses ? [] : given('clusterId', 'consensus');
  if (unused !== undefined) throw invalid(`connect: ${unused} needs addresses`);
}
