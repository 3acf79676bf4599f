// The steps put, get and check on servers of the user, through the register of their adapter.

import { DsysError } from '../../foundation/errors.ts';
import { formatHistory } from '../checkers/history/write-history.ts';
import type { Adapted } from '../system-under-test.ts';
import type { Register } from '../workloads/operations.ts';
import { Recorder } from '../workloads/recorder.ts';
import type { Bindings } from './bindings.ts';
import { askedOf, checkSteps } from './clients.ts';
import type { Step, StepOf, StepResult } from './scenario.ts';

/** The options that work on a user's servers. All others need a dsys or etcd cluster. */
const plainOptions: readonly string[] = ['value', 'via', 'expect', 'within', 'why'];

export function isRegisterStep({ verb, options }: Step): boolean {
  const isPlain = Object.keys(options).every((name) => plainOptions.includes(name));
  return ['put', 'get', 'check'].includes(verb) && isPlain;
}

export class RegisterSteps {
  readonly #adapter: Adapted;
  readonly #bindings: Bindings;
  /** Steps never overlap, so a counter serves as the clock. */
  readonly #recorder = new Recorder(() => ++this.#time);
  #time = 0;

  constructor(adapter: Adapted, bindings: Bindings) {
    this.#adapter = adapter;
    this.#bindings = bindings;
  }

  async call(step: StepOf<'call'>, isComplete: boolean): Promise<StepResult> {
    const { verb, options } = step;
    if (verb === 'check')
      return checkSteps(formatHistory('intervals', this.#recorder.operations, [], { isComplete }));
    const via = options.via === undefined ? undefined : await this.#bindings.node(options.via);
    const asked = askedOf(step, via === undefined ? {} : { via });
    try {
      return { asked, found: await this.#send(step, this.#adapter.register(via)) };
    } catch (cause) {
      if (!(cause instanceof DsysError && ['unavailable', 'outcome-unknown'].includes(cause.code)))
        throw cause;
      const found = cause.outcome === 'unknown' ? 'unknown' : 'unavailable';
      return { asked, found, shown: `${found} (${cause.message})`, isFailure: verb === 'put' };
    }
  }

  async #send({ verb, subject: key, options }: Step, register: Register): Promise<string> {
    const input = verb === 'put' ? (options.value ?? '1') : null;
    const f = input === null ? 'read' : 'write';
    const recorded = this.#recorder.begin({
      client: this.#recorder.operations.length,
      f,
      key,
      input,
    });
    try {
      if (input !== null) await register.write(key, input);
      const output = input === null ? await register.read(key) : null;
      this.#recorder.succeed(recorded, output);
      return input === null ? String(output) : 'ok';
    } catch (cause) {
      if (cause instanceof DsysError && cause.outcome === 'failed') this.#recorder.fail(recorded);
      else this.#recorder.giveUp(recorded);
      throw cause;
    }
  }
}
