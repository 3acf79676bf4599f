// Messages between a command and the thread that runs an adapter.

import type { PortPair } from '../../../cluster/ports/port-occupant.ts';
import type { AdapterFile, Texts } from '../../../foundation/wire/server-facts.ts';
import type { AdapterNode } from './adapter.ts';

/** Given to the thread when it starts. */
export interface AdapterSource extends AdapterFile {
  readonly settings: Texts;
}

/**
 * Sent to the thread. `client` is a number that the command has chosen. `isProbe` marks the requests that
 * bypass the proxy on purpose.
 */
export type AdapterRequest =
  | { readonly kind: 'describe' }
  | {
      readonly kind: 'open';
      readonly client: number;
      readonly node: AdapterNode;
      readonly nodes: readonly AdapterNode[];
      /** The addresses and URLs to which it may connect. */
      readonly destinations: readonly string[];
      readonly isProbe?: boolean;
    }
  /** `name`: such as `isLeader` or `set.add`. */
  | {
      readonly kind: 'call';
      readonly client: number;
      readonly name: string;
      readonly args: readonly unknown[];
      readonly isProbe?: boolean;
    }
  | { readonly kind: 'close'; readonly client: number };

/** The response to `describe`. */
export interface AdapterDescription {
  /** The names of its functions, as in `call`. */
  readonly functions: readonly string[];
  readonly services: readonly string[] | null;
  readonly clients: readonly string[] | null;
  readonly leaders: number;
  readonly failoverMs: number;
  readonly timeoutMs: number;
}

export interface AdapterError {
  readonly message: string;
  readonly hadNoEffect: boolean;
  /** True if a connection was refused before the operation had sent anything. */
  readonly isRefused?: boolean;
  /** True if the error is a bug in the adapter, not a response of the server. */
  readonly isBug: boolean;
  readonly hint?: string;
}

/** Sent by the thread. */
export interface AdapterMessage {
  readonly response: AdapterResponse;
  /** See probe-connections.ts. */
  readonly probes: readonly PortPair[];
}

/** An error without `id` was not caught by the adapter. */
export type AdapterResponse =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number | null; readonly error: AdapterError };
