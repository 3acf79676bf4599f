// Checks that the final balances of a bank follow from its transfers. A transfer does nothing if the balance
// is too low, and does not say so. It therefore counts as certain only if the account must have had enough.

import { count } from '../../../foundation/phrases.ts';
import type { Operation } from '../history/history.ts';
import { isMap } from '../history/json.ts';
import type { Anomaly, CheckerResult } from '../result.ts';
import { findUnexplainedGroup } from './transfer-search.ts';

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
  readonly name: string;
  /** The lower and upper bounds of the account's final balance. */
  least: number;
  most: number;
  /** The final balance if only the certain transfers have taken effect. */
  certain: number;
  /** The initial balance, minus all outgoing transfers that have begun so far. */
  #left: number;
  /** The running sum of the incoming transfers that certainly took effect, in acknowledgment order. */
  readonly #received: { readonly at: number; readonly sum: number }[] = [];

  constructor(name: string, balance: number) {
    this.name = name;
    this.certain = balance;
    this.least = balance;
    this.most = balance;
    this.#left = balance;
  }

  beginPayment(amount: number): void {
    this.least -= amount;
    this.#left -= amount;
  }

  pay(amount: number): void {
    this.most -= amount;
    this.certain -= amount;
  }

  receive(amount: number, at: number): void {
    this.certain += amount;
    this.least += amount;
    this.#received.push({ at, sum: (this.#received.at(-1)?.sum ?? 0) + amount });
  }

  /** The lowest balance that the account can have had since this time. */
  lowestSince(time: number): number {
    return this.#left + (this.#received.findLast(({ at }) => at < time)?.sum ?? 0);
  }
}

interface Bank {
  readonly accounts: ReadonlyMap<string, Account>;
  /** The transfers that may or may not have moved money. */
  readonly open: readonly Transfer[];
}

export function findWrongBalances(
  reads: readonly Operation[],
  operations: readonly Operation[],
): readonly Anomaly[] {
  const bank = bankAfter(operations);
  return reads.flatMap((read) => {
    const wrong = describeWrongBalance(bank, read) ?? describeWrongGroup(bank, read);
    if (wrong === null) return [];
    const at = read.node === undefined ? '' : ` at ${read.node}`;
    const found = `the final read${at} on line ${read.line} ${wrong}`;
    const why = `transfers are lost or repeated: ${found}`;
    return [{ name: 'wrong-balance', why, story: [], witness: [read] }];
  });
}

/**
 * Says what `findWrongBalances` cannot notice. A transfer with an uncertain effect is only a warning: the
 * total is still checked exactly, and so is every transfer that the uncertain ones cannot imitate.
 */
export function describeUncertainTransfers(
  [read]: readonly Operation[],
  operations: readonly Operation[],
): Pick<CheckerResult, 'why' | 'warnings'> {
  const bank = bankAfter(operations);
  const { accounts, open } = bank;
  if (accounts.size === 0)
    return { why: 'no read precedes the transfers, so a lost one would not have been noticed' };
  if (read !== undefined && searchTransfers(bank, read) === 'undecided')
    return {
      why:
        `${count(open.length, 'transfer')} with an uncertain effect are too many to explain the final ` +
        'balances; use a shorter run, or the workload set',
    };
  const unknown = open.filter(({ operation }) => operation.outcome === 'unknown').length;
  const unfunded = open.length - unknown;
  const warnings = [
    unknown > 0 &&
      `${count(unknown, 'transfer')} with an unknown outcome can hide a lost or repeated one of the ` +
        'same effect; the workload set does not have this limit',
    unfunded > 0 &&
      `${count(unfunded, 'transfer')} came from an account that may have had too little money; ` +
        'the loss of such a transfer would not have been noticed',
  ];
  return { warnings: warnings.filter((each) => each !== false) };
}

function balanceIn({ output }: Operation, account: string): number {
  return Number(isMap(output) ? output[account] : null);
}

function describeWrongBalance({ accounts }: Bank, read: Operation): string | null {
  for (const [name, { least, most }] of accounts) {
    const balance = balanceIn(read, name);
    if (balance >= least && balance <= most) continue;
    const expected = least === most ? `${least}` : `${least} to ${most}`;
    return `has ${balance || 0} in account ${name}, instead of ${expected}`;
  }
  return null;
}

/** Each balance can be within its bounds although no choice of open transfers gives all of them at once. */
function describeWrongGroup(bank: Bank, read: Operation): string | null {
  const group = searchTransfers(bank, read);
  if (group === undefined || group === 'undecided') return null;
  const transfers = count(group.length, 'transfer');
  return `has balances that no combination of ${transfers} with an uncertain effect can explain`;
}

function searchTransfers({ accounts, open }: Bank, read: Operation) {
  const differences = new Map(
    [...accounts].map(([name, { certain }]) => [name, balanceIn(read, name) - certain]),
  );
  const moves = open.map(({ from, to, amount }) => ({ from: from.name, to: to.name, amount }));
  return findUnexplainedGroup(moves, differences);
}

/** The bank has no accounts unless a read of the balances has ended before the first transfer. */
function bankAfter(operations: readonly Operation[]): Bank {
  const first = operations.find(({ f, outcome }) => f === 'transfer' && outcome !== 'fail');
  const opening = operations.find(
    ({ outcome, return: end }) => outcome === 'ok' && Number(end) < (first?.call ?? Infinity),
  )?.output;
  const balances = Object.entries(isMap(opening) ? opening : {});
  const accounts = new Map(
    balances.map(([name, value]) => [name, new Account(name, Number(value))]),
  );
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
  const open = new Set(transfers);
  for (const { at, isEnd, transfer } of events.sort((a, b) => a.at - b.at)) {
    const { operation, from, to, amount } = transfer;
    if (!isEnd) {
      from.beginPayment(amount);
      to.most += amount;
    } else if (from.lowestSince(operation.call) >= reserve) {
      from.pay(amount);
      to.receive(amount, at);
      open.delete(transfer);
    }
  }
  return { accounts, open: [...open] };
}
