// Puts the client library inside a simulated process: its timers and its responses wait while the process
// is paused, and end when it crashes. The frames between it and the cluster can be lost or delayed.
//
// Before the request of a call, the client may begin a lease or be redirected.
// Faults never hit these frames. Otherwise a call would fail before it could take effect, and the lost
// response would never happen.

import { isOf, type Result } from '../../../../core/model/operation.ts';
import type {
  ClientPlatform,
  ClientSocket,
  SocketOptions,
} from '../../../../database/client/platform/platform.ts';
import { decodeReplies, decodeRequests } from '../../../../foundation/wire/frame.ts';
import type { CallFault, CallTrigger } from '../../../../verification/faults/planned-fault.ts';
import { simulatedCluster } from '../../../cluster/machines/initial-cluster.ts';
import { type Guest, outside } from '../../../guest/guest.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';

export class GuestLink {
  /** The active faults of the kinds `lose` and `delay`, each with what to call when it hits a frame. */
  readonly faults = new Map<CallFault, () => void>();
  readonly #guest: Guest;
  readonly #scheduler: Scheduler;
  readonly #epochMs: number;
  readonly #sockets: ClientSocket[] = [];

  constructor(guest: Guest, scheduler: Scheduler, epochMs: number) {
    this.#guest = guest;
    this.#scheduler = scheduler;
    this.#epochMs = epochMs;
  }

  readonly adapt = (platform: ClientPlatform): ClientPlatform => ({
    ...platform,
    nowMs: () => this.#scheduler.nowMs,
    wallMs: () => this.#epochMs + this.#scheduler.nowMs,
    startTimer: (ms, callback) => this.#guest.after(Math.max(1, Math.ceil(ms)), callback),
    nextTurn: (callback) => void this.#guest.after(0, callback),
    // A tick that a promise callback requests follows the last such callback, and needs no simulated event.
    afterMicrotasks: () => new Promise((resolve) => process.nextTick(resolve)),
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
        onFrame: (frame) => this.#faultOf('after', frame) ?? later(() => events.onFrame(frame)),
      },
    });
    this.#sockets.push(socket);
    return {
      send: async (frame) => {
        const fault = this.#faultOf('before', frame);
        if (fault === undefined) await socket.send(frame);
        else if (fault.effect.kind === 'delay')
          this.#scheduler.after(fault.durationMs, () => void socket.send(frame));
      },
      close: () => {
        isOpen = false;
        return socket.close();
      },
    };
  }

  #faultOf(when: CallTrigger['when'], frame: Uint8Array): CallFault | undefined {
    const [fault, onHit] = [...this.faults].find(([each]) => each.trigger.when === when) ?? [];
    if (fault === undefined) return undefined;
    if (when === 'before' ? onlyPrepares(frame) : onlyInforms(frame)) return undefined;
    onHit?.();
    return fault;
  }
}

const cluster = { clusterId: simulatedCluster };

function onlyPrepares(frame: Uint8Array): boolean {
  const decoded = decodeRequests(frame, cluster);
  return (
    decoded.kind === 'frame' &&
    decoded.requests.every(
      ({ operation }) => isOf(operation, 'query') || operation.kind === 'lease-begin',
    )
  );
}

const information: readonly Result['kind'][] = ['status', 'topology', 'control', 'lease'];

function onlyInforms(frame: Uint8Array): boolean {
  const decoded = decodeReplies(frame, cluster);
  return (
    decoded.kind === 'frame' &&
    decoded.replies.every(({ result }) =>
      result.kind === 'refused'
        ? result.refusal.reason === 'not-leader'
        : information.includes(result.kind),
    )
  );
}
