// What the simulator must know about a server that it provides to the user's programs.

import type { Message } from '../../network/protocols/message.ts';
import type { Program } from '../types.ts';

export interface Service {
  /** The name of the service in messages to the user. */
  readonly title: string;
  /** The URL of the service. Its host name is the service's key in services.ts. */
  readonly url: string;
  /** Programs that are files find the URL in this environment variable. */
  readonly variable: string;
  readonly program: Program;
  /** True if it keeps its data in the simulated cluster, which must then run from the start. */
  readonly needsCluster: boolean;
  /** True if the response is an error that the service returns because the simulated cluster has failed. */
  isClusterFailure(response: Message): boolean;
}
