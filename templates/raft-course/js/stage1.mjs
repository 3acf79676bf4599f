// Stage 1, one node: a key-value store in memory.

import { on, reply } from './node.mjs';

export class OneNode {
  values = new Map();

  start() {
    for (const type of ['read', 'write', 'cas']) on(type, (request) => this.onRequest(request));
  }

  onRequest(request) {
    reply(request, this.execute(request.body));
  }

  /** The state machine. The response depends only on this command and the earlier ones. */
  execute({ type, key, value, from, to }) {
    if (type === 'write') {
      this.values.set(key, value);
      return { type: 'write_ok' };
    }
    if (!this.values.has(key)) return { type: 'error', code: 20, text: 'no such key' };
    if (type === 'read') return { type: 'read_ok', value: this.values.get(key) };
    if (this.values.get(key) !== from) return { type: 'error', code: 22, text: 'another value' };
    this.values.set(key, to);
    return { type: 'cas_ok' };
  }
}
