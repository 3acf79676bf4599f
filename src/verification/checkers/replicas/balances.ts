// Checks that the final balances of a bank follow from its transfers. A transfer does nothing if the balance
// is too low, and does not say so. It therefore counts as certain only if the account must have had enough.

import { count } from '../../../foundation/phrases.ts';
import type { Operation } from '../history/history.ts';
import { isMap } from '../history/json.ts';
import type { Anomaly } from '../result.ts';

/**
 * A transfer counts as certain only if its source account had at least this balance. The margin is needed
 * because a transfer may check the balance in a snapshot that lacks the latest incoming transfers.
 */
const reserve = 20;

interface Transfer {
  readonly operation: Operation;
  readonly from: Account;
  readonly to: Account;
  readonly amount: number;
}

class Account {
  /** The lower and upper bounds of the account's final balance. */
  least: number;
  most: number;
  /** The number of its acknowledged payments that may have done nothing. */
  uncertain = 0;
  /** The initial balance, minus all outgoing transfers that have begun so far. */
  #left: number;
  /** The running sum of the incoming transfers that certainly took effect, in acknowledgment order. */
  readonly #received: { readonly at: number; readonly sum: number }[] = [];

  constructor(balance: number) {
    this.least = balance;
    this.most = balance;
    this.#left = balance;
  }

  beginPayment(amount: number): void {
    this.least -= amount;
    this.#left -= amount;
  }

  receive(amount: number, at: number): void {
    this.least += amount;
    this.#received.push({ at, sum: (this.#received.at(-1)?.sum ?? 0) + amount });
  }

  /** The lowest balance that the account can have had since this time. */
  lowestSince(time: number): number {
    return this.#left + (this.#received.findLast(({ at }) => at < time)?.sum ?? 0);
  }
}

export function findWrongBalances(
  reads: readonly Operation[],
  operations: readonly Operation[],
): readonly Anomaly[] {
  const accounts = accountsAfter(operations);
  return reads.flatMap((read) => {
    const balanceOf = (name: string) => Number(isMap(read.output) ? read.output[name] : null);
    const wrong = [...accounts].find(
      ([name, { least, most }]) => !(balanceOf(name) >= least && balanceOf(name) <= most),
    );
    if (wrong === undefined) return [];
    const [name, { least, most }] = wrong;
    const found = `the final read at ${read.node} on line ${read.line} has ${balanceOf(name) || 0}`;
    const expected = least === most ? `${least}` : `${least} to ${most}`;
    const why = `transfers are lost or repeated: ${found} in account ${name}, instead of ${expected}`;
    return [{ name: 'wrong-balance', why, story: [], witness: [read] }];
  });
}

/** Returns a warning if `findWrongBalances` cannot notice the loss of some acknowledged transfers. */
export function warnOfUncertainTransfers(operations: readonly Operation[]): readonly string[] {
  const accounts = [...accountsAfter(operations).values()];
  const total = accounts.reduce((sum, { uncertain }) => sum + uncertain, 0);
  if (total === 0) return [];
  return [
    `${count(total, 'transfer')} came from an account that may have had too little money; ` +
      'the loss of such a transfer would not have been noticed',
  ];
}

/**
 * Returns each account with the bounds of its final balance. Empty unless the history begins with a read of
 * the balances.
 */
function accountsAfter(operations: readonly Operation[]): ReadonlyMap<string, Account> {
  const opening = operations.find(({ outcome }) => outcome !== 'fail')?.output;
  const balances = Object.entries(isMap(opening) && !('amount' in opening) ? opening : {});
  const accounts = new Map(balances.map(([name, value]) => [name, new Account(Number(value))]));
  const transfers = operations.flatMap((operation): Transfer[] => {
    const { f, input, outcome } = operation;
    if (f !== 'transfer' || outcome === 'fail' || !isMap(input)) return [];
    const from = accounts.get(String(input.from));
    const to = accounts.get(String(input.to));
    return from && to && from !== to ? [{ operation, from, to, amount: Number(input.amount) }] : [];
  });
  const events = transfers.flatMap((transfer) => {
    const { call, outcome, return: end } = transfer.operation;
    const acknowledged = outcome === 'ok' && end !== null ? [{ at: end, isEnd: true }] : [];
    return [{ at: call, isEnd: false }, ...acknowledged].map((event) => ({ ...event, transfer }));
  });
  for (const { at, isEnd, transfer } of events.sort((a, b) => a.at - b.at)) {
    const { operation, from, to, amount } = transfer;
    if (!isEnd) {
      from.beginPayment(amount);
      to.most += amount;
    } else if (from.lowestSince(operation.call) >= reserve) {
      from.most -= amount;
      to.receive(amount, at);
    } else from.uncertain += 1;
  }
  return accounts;
}
