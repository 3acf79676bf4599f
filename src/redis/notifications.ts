// Keyspace notifications: which classes of events are turned on, and the channels on which they are
// published. commands/events.ts has the events of commands, and expiries.ts finds the keys that expire.

import type { Channels } from './channels.ts';
import { Expiries, type ExpirySource } from './expiries.ts';
import { RedisError } from './resp.ts';

/** The letter of a class in `notify-keyspace-events`. */
export type EventClass = 'g' | '$' | 'l' | 's' | 'h' | 'z' | 'x' | 't' | 'm' | 'n';

export interface KeyEvent {
  readonly kind: EventClass;
  readonly name: string;
  readonly key: string;
}

export const notificationsParameter = 'notify-keyspace-events';
/** What `A` stands for. */
const usualClasses = 'g$lshzxetd';

export function assertFlags(text: string): void {
  if (/^[Ag$lshzxeKEtmdn]*$/.test(text)) return;
  throw new RedisError(
    `ERR CONFIG SET failed (possibly related to argument '${notificationsParameter}') - ` +
      "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.",
  );
}

export class Notifications {
  readonly expiries: Expiries;
  readonly #channels: Channels;
  #flags = new Set<string>();
  #isOn = false;

  constructor(db: ExpirySource, channels: Channels) {
    this.#channels = channels;
    this.expiries = new Expiries(db, (key) => this.publish({ kind: 'x', name: 'expired', key }));
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** The enabled classes, as CONFIG GET shows them. Redis 7.0 leaves out `n` after `A`. */
  get flags(): string {
    const chosen = (letters: string) => [...letters].filter((each) => this.#flags.has(each));
    const hasAll = chosen(usualClasses).length === usualClasses.length;
    return [...(hasAll ? ['A'] : chosen(`${usualClasses}n`)), ...chosen('KEm')].join('');
  }

  configure(text: string): void {
    this.#flags = new Set(text.replaceAll('A', () => usualClasses));
    this.#isOn = /[KE]/.test(text) && /[^KE]/.test(text);
    if (this.wants('x')) this.expiries.start();
    else this.expiries.stop();
  }

  wants(kind: EventClass): boolean {
    return this.#isOn && this.#flags.has(kind);
  }

  publish({ kind, name, key }: KeyEvent): void {
    if (!this.wants(kind)) return;
    if (this.#flags.has('K')) this.#channels.publish('plain', `__keyspace@0__:${key}`, name);
    if (this.#flags.has('E')) this.#channels.publish('plain', `__keyevent@0__:${name}`, key);
  }
}
