// Puts the client library inside a simulated process: its timers and its answers wait while the process is
// paused, and end when it crashes. The frames between it and the cluster can be lost or delayed.

import type { ClientPlatform, ClientSocket, SocketOptions } from '../client/platform.ts';
import type { Agenda } from '../sandbox/agenda.ts';
import { type Guest, outside } from '../sandbox/guest.ts';
import { trueMs } from '../simulation/machine.ts';
import type { Mishap } from './mishaps.ts';

export class GuestLink {
  /** Those of the kinds `lose` and `delay` that are in effect. */
  readonly troubles = new Set<Mishap>();
  readonly #guest: Guest;
  readonly #agenda: Agenda;
  readonly #sockets: ClientSocket[] = [];

  constructor(guest: Guest, agenda: Agenda) {
    this.#guest = guest;
    this.#agenda = agenda;
  }

  readonly adapt = (platform: ClientPlatform): ClientPlatform => ({
    ...platform,
    nowMs: () => this.#agenda.nowMs,
    wallMs: () => trueMs(this.#agenda.nowMs, 1),
    startTimer: (ms, callback) => this.#guest.after(Math.max(1, Math.ceil(ms)), callback),
    nextTurn: (callback) => void this.#guest.after(0, callback),
    openSocket: (options) => outside(() => this.#open(platform, options)),
  });

  close(): void {
    for (const socket of this.#sockets) void socket.close();
  }

  #open(platform: ClientPlatform, { events, ...options }: SocketOptions): ClientSocket {
    let isOpen = true;
    const later = (event: () => void): void => void this.#guest.after(0, () => isOpen && event());
    const socket = platform.openSocket({
      ...options,
      events: {
        onUp: () => later(() => events.onUp()),
        onDown: (fault) => later(() => events.onDown(fault)),
        onFrame: (frame) => this.#trouble('after') ?? later(() => events.onFrame(frame)),
      },
    });
    this.#sockets.push(socket);
    return {
      send: async (frame) => {
        const trouble = this.#trouble('before');
        if (trouble === undefined) await socket.send(frame);
        else if (trouble.kind === 'delay')
          this.#agenda.after(trouble.ms, () => void socket.send(frame));
      },
      close: () => {
        isOpen = false;
        return socket.close();
      },
    };
  }

  #trouble(when: Mishap['when']): Mishap | undefined {
    return [...this.troubles].find((trouble) => trouble.when === when);
  }
}
