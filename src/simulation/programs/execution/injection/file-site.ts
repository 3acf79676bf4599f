// Turns the system calls of one process on its disk into steps and injection points, and makes them fail.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import {
  changesDisk,
  type FileObserver,
  type FileOperation,
  type InjectedErrorCode,
  injectableErrors,
  pointNameOf,
} from '../../../../verification/trace/file-operation.ts';
import { originHere } from '../../../guest/origins.ts';
import type { Machine } from '../machines.ts';
import type { SiteContext } from './site.ts';

const kindOf = { ENOSPC: 'disk-full', EIO: 'disk-error' } as const;
const codeOf = { 'disk-full': 'ENOSPC', 'disk-error': 'EIO' } as const;

export class FileSite implements FileObserver {
  readonly #context: SiteContext;
  readonly #directory: string;
  readonly #machine: Machine;
  readonly #program: string;
  readonly #faults = new WeakMap<FileOperation, readonly CallFault[]>();
  /** The kind of call that a fault last made fail. The process has recovered once such a call succeeds. */
  #failedMethod = '';

  constructor(context: SiteContext, machine: Machine, program: string) {
    this.#context = context;
    this.#directory = machine.disk.directory;
    this.#machine = machine;
    this.#program = program;
  }

  before(operation: FileOperation): InjectedErrorCode | null {
    const context = this.#context;
    const { method } = operation;
    const kinds = injectableErrors(method).map((code) => kindOf[code]);
    context.guest.noteUse('call');
    this.#machine.onFileOperation(this.#program, changesDisk(method));
    if (kinds.length === 0 && !changesDisk(method)) return null;
    const faults = context.reach({ name: pointNameOf(operation), kinds, site: { kind: 'file' } });
    const site = { operation, directory: this.#directory };
    this.#faults.set(operation, faults);
    for (const fault of faults.filter(({ trigger }) => trigger.when === 'before')) {
      if (fault.effect.kind === 'file') return codeOf[fault.effect.how];
      context.hitProcess(fault, site, originHere());
    }
    return null;
  }

  after(operation: FileOperation, errorCode: string | null): void {
    const { method } = operation;
    const context = this.#context;
    if (this.#machine.processes !== null) context.excuses.events.onSharedFile();
    if (method === 'close') return;
    const faults = this.#faults.get(operation) ?? [];
    const site = { operation, directory: this.#directory };
    // Find the fault that took effect. A call that fails for its own reasons ignores an injected error.
    const fault = faults.find(
      ({ effect }) => effect.kind === 'file' && codeOf[effect.how] === errorCode,
    );
    context.onOperation(null);
    if (errorCode === null && method === this.#failedMethod)
      context.excuses.events.onRecovery('disk');
    if (fault !== undefined) this.#failedMethod = method;
    if (fault === undefined) context.record({ kind: 'file', ...site, errorCode }, originHere());
    else {
      const kind = kindOf[errorCode as InjectedErrorCode];
      context.onFault(kind, 0);
      context.excuses.events.onFailure({ fault: kind, resource: 'disk', isOwnRequest: true });
      context.record({ kind: 'program-fault', fault, site }, originHere());
    }
    for (const each of faults)
      if (each.trigger.when === 'after') context.hitProcess(each, site, originHere());
  }
}
