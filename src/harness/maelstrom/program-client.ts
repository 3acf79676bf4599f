// A client of a program under test. It always talks to the same node, and checks the form of every response.

import { DsysError } from '../../foundation/errors.ts';
import { shortened } from '../../foundation/phrases.ts';
import {
  canonical,
  isList,
  type Json,
  type JsonMap,
} from '../../verification/checkers/history/json.ts';
import { BaseClient, type BaseClientOptions } from '../../verification/workloads/workloads.ts';
import { type ProgramSystem, wrongType } from './program-system.ts';
import { certainErrors, errors } from './protocol.ts';

/** A field that a response must have. */
export interface Field {
  readonly name: string;
  /** A description of the expected type, for example `a list`. */
  readonly shape: string;
  readonly fits: (value: Json) => boolean;
  /**
   * The value to assume if the field is null or missing, for example because Go encodes an empty list as
   * null. Without `empty`, the field is required.
   */
  readonly empty?: Json;
}

/** What the clients of a test have seen, by the type of the request. */
export type RequestStats = Map<
  string,
  { asked: number; answered: number; lastError: string; extraField?: string }
>;

interface ProgramClientOptions extends BaseClientOptions {
  readonly system: ProgramSystem;
  readonly node: string;
  readonly timeoutMs: number;
  readonly tally: RequestStats;
}

const envelope = ['type', 'in_reply_to', 'msg_id'];

export class ProgramClient extends BaseClient {
  readonly node: string;
  /** How many requests this client has sent, how many got a response, and how many succeeded. */
  readonly counts = { requests: 0, responses: 0, successes: 0 };
  /** When the latest write that has succeeded began. */
  lastWriteMs = Number.NEGATIVE_INFINITY;
  /** True if a read has succeeded. */
  hasRead = false;
  readonly #options: ProgramClientOptions;

  constructor(options: ProgramClientOptions) {
    super(options);
    this.node = options.node;
    this.#options = options;
  }

  /**
   * Sends a request and returns a field of the response. Rejects with a DsysError that carries the outcome.
   */
  async ask(body: JsonMap & { readonly type: string }, field?: Field): Promise<Json> {
    const { system, timeoutMs, tally } = this.#options;
    const count = tally.get(body.type) ?? { asked: 0, answered: 0, lastError: '' };
    tally.set(body.type, count);
    count.asked += 1;
    this.counts.requests += 1;
    const fail = (message: string, outcome: 'failed' | 'unknown'): never => {
      count.lastError = message;
      throw new DsysError({ code: 'unavailable', message, outcome });
    };
    const beganMs = system.nowMs();
    const reply = await system.request(`c${this.process}`, this.node, body, timeoutMs);
    if (reply === 'refused') return fail(`${this.node} was down`, 'failed');
    if (reply === 'dropped') return fail(`a fault dropped the request to ${this.node}`, 'failed');
    if (reply === 'silent')
      return fail(`${this.node} did not answer within ${timeoutMs} ms (--timeout)`, 'unknown');
    this.counts.responses += 1;
    const { body: answer, line } = reply.message;
    const { type, code = null, text = '' } = answer;
    if (type === 'error' && !isFinding(body, code)) {
      const message = `${reply.from} answered with error ${code} ${shortened(String(text), 80)}`;
      return fail(message.trim(), certainErrors.includes(code) ? 'failed' : 'unknown');
    }
    count.answered += 1;
    this.counts.successes += 1;
    this.hasRead ||= isRead(body);
    if (type === 'error' && body.type === 'read') return null;
    if (type === 'error') {
      const details = { isMissing: code === errors.missingKey };
      throw new DsysError({ code: 'condition-failed', message: String(text), details });
    }
    if (!isRead(body)) this.lastWriteMs = beganMs;
    const extra = Object.keys(answer).filter(
      (name) => !envelope.includes(name) && name !== field?.name,
    );
    if (extra[0] !== undefined) count.extraField ??= extra[0];
    const value = field === undefined ? null : fieldIn(answer, field, extra);
    if (type !== `${body.type}_ok`) system.blame(wrongType(reply, body));
    else if (value !== undefined) return value;
    else {
      const hint = `${type} needs "${field?.name}": ${field?.shape}`;
      system.blame({
        node: reply.from,
        what: `answered ${body.type} in the wrong form`,
        line,
        hint,
      });
    }
    return fail('the response was not understood', 'unknown');
  }
}

/**
 * Is the request a read? A node can serve reads from a stale copy, so their success does not show that the
 * cluster works.
 */
export function isRead({ type, txn }: JsonMap): boolean {
  if (isList(txn)) return txn.every((step) => isList(step) && step[0] === 'r');
  return type === 'read' || type === 'poll' || type === 'list_committed_offsets';
}

/**
 * Is this error response a normal result of the operation? A read or cas that fails with "no such key", or a
 * cas that fails with "wrong value", still tells the checker something about the register's value.
 */
function isFinding({ type, key }: JsonMap, code: Json): boolean {
  if (type === 'cas') return code === errors.missingKey || code === errors.otherValue;
  return type === 'read' && key !== undefined && code === errors.missingKey;
}

/**
 * Returns the field, or undefined if it is missing or has the wrong type. `extra` names the response's
 * other fields.
 */
function fieldIn(
  answer: JsonMap,
  { name, fits, empty }: Field,
  extra: readonly string[],
): Json | undefined {
  const hasContent = (value: Json) => fits(value) && canonical(value) !== canonical(empty ?? null);
  // A missing field usually gets its `empty` default. But if an unexpected field holds a non-empty value of
  // the right type, the program has probably used the wrong field name, so do not apply the default.
  const isMisnamed = !(name in answer) && extra.some((other) => hasContent(answer[other] ?? null));
  const value = answer[name] ?? (isMisnamed ? undefined : empty) ?? answer[name];
  return value !== undefined && fits(value) ? value : undefined;
}
