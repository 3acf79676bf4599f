// Applies the faults of `dsys clients` to the commands of Redis clients. Clients match responses to
// requests by their order, so after one response is lost, the connection can never send another.

import type { NetworkEffect } from '../foundation/faults/kinds.ts';
import type { Access, Losses } from '../foundation/faults/losses.ts';
import { type Call, isWrite, keysOf } from './command.ts';
import { nullArray, type Reply } from './resp.ts';

/** `break`: the connection is closed. `silence`: it stays open until the fault ends. */
export type Loss = 'break' | 'silence';

export interface CommandFaults {
  /** If set, the request is lost in this way, and the command is not executed. */
  readonly request?: Loss;
  /** Called before the response is sent. It can delay the response, and says whether to lose it. */
  readonly answer?: (reply: Reply) => Promise<Loss | undefined>;
}

type Fault = Extract<NetworkEffect, { kind: 'clients' }>;

export class GatewayFaults {
  /** The active fault. The gateway has only one at a time, so a new one replaces it. */
  fault: Fault | undefined;
  readonly #self: string;
  readonly #losses: Losses;
  /** How many more commands the fault affects. */
  #left = 0;
  /** The functions that release the currently delayed responses. */
  readonly #delays = new Set<() => void>();

  constructor(self: string, losses: Losses) {
    this.#self = self;
    this.#losses = losses;
  }

  get isQuiet(): boolean {
    return this.fault === undefined && this.#losses.isQuiet;
  }

  /** Replaces the active faults. Returns true if `fault` has changed. */
  change(effects: readonly NetworkEffect[]): boolean {
    this.#losses.change(effects);
    const fault = effects
      .filter((each) => each.kind === 'clients')
      .find(({ node }) => node === this.#self);
    if (fault === this.fault) return false;
    this.fault = fault;
    this.#left = fault?.first ?? Infinity;
    for (const end of this.#delays) end();
    return true;
  }

  /** Decides which faults hit a request. `calls` are the commands that the request would execute. */
  faultsOf(calls: readonly Call[]): CommandFaults {
    const attempt = { node: this.#self, accesses: accessesOf(calls) };
    const fault = this.#strike(calls.some(usesData));
    if (fault?.how === 'ignore') return { request: 'silence' };
    if ((fault?.how === 'reset' && !fault.after) || this.#losses.loses('request', attempt))
      return { request: 'break' };
    const delay = fault?.how === 'slow' ? this.#delay(fault.delayMs) : null;
    return {
      answer: async (reply) => {
        await delay;
        if (fault?.how === 'lose' && fault === this.fault) return 'silence';
        const isLost =
          fault?.after || (hasSucceeded(reply) && this.#losses.loses('answer', attempt));
        return isLost ? 'break' : undefined;
      },
    };
  }

  /**
   * Returns the active fault if it applies to this command. A fault that is limited to a number of commands
   * counts only commands about data, so that a client library's handshake does not use it up.
   */
  #strike(isAboutData: boolean): Fault | undefined {
    const isChoosy = this.fault?.first !== null || this.fault.after;
    return (isAboutData || !isChoosy) && this.#left-- > 0 ? this.fault : undefined;
  }

  #delay(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#delays.delete(end);
        resolve();
      };
      const timer = setTimeout(end, ms);
      this.#delays.add(end);
    });
  }
}

function hasSucceeded(reply: Reply): boolean {
  return reply !== nullArray && !(reply instanceof Object && 'error' in reply);
}

function usesData({ command: { kind } }: Call): boolean {
  return kind !== 'instant' && kind !== 'setting';
}

function accessesOf(calls: readonly Call[]): Access[] {
  const around = calls[0]?.name === 'exec' ? ['exec', 'multi', 'transaction'] : [];
  return calls.filter(usesData).flatMap((call) => {
    const operations = [call.name.replace(/\|.*/, ''), ...familyOf(call), ...around];
    const keys = keysOf(call);
    return (keys.length === 0 ? [''] : keys).map((key) => ({ operations, key }));
  });
}

/** The operation of the client library that is most like the command. */
function familyOf({ name, command }: Call): string[] {
  // Client libraries choose between EVAL and EVALSHA themselves, so a rule for either matches both.
  if (command.kind === 'script') return ['transaction', 'eval', 'evalsha'];
  if (command.kind === 'ordered') return [];
  if (!isWrite(command)) return ['get'];
  if (/^(del|unlink|getdel|flush)/.test(name)) return ['del'];
  return [/incr|decr/.test(name) ? 'incr' : 'put'];
}
