// How `fetch` receives a response from its dispatcher. Node.js 26 has changed that interface, and this file
// hides the difference.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';

/** What `fetch` can do to a running request. */
interface Controller {
  abort(reason: unknown): void;
  pause(): void;
  resume(): void;
}

interface OlderHandler {
  onConnect(abort: Controller['abort']): void;
  onHeaders(status: number, rawHeaders: Buffer[], resume: () => void, text: string): void;
  onData(chunk: Buffer): boolean | undefined;
  onComplete(trailers: Buffer[]): void;
  onError(error: unknown): void;
}

interface NewerHandler {
  onRequestStart(controller: Controller): void;
  onResponseStart(
    controller: Controller,
    status: number,
    headers: IncomingHttpHeaders,
    text: string,
  ): void;
  onResponseData(controller: Controller, chunk: Buffer): void;
  onResponseEnd(controller: Controller, trailers: IncomingHttpHeaders): void;
  onResponseError(controller: Controller, error: unknown): void;
}

export type DispatchHandler = OlderHandler | NewerHandler;

export interface Receiver {
  onStart(): void;
  onHeaders(response: IncomingMessage): void;
  onData(chunk: Buffer): void;
  onEnd(): void;
  onError(error: unknown): void;
}

export function receiverOf(handler: DispatchHandler, controller: Controller): Receiver {
  return 'onConnect' in handler ? older(handler, controller) : newer(handler, controller);
}

function older(handler: OlderHandler, { abort, pause, resume }: Controller): Receiver {
  return {
    onStart: () => handler.onConnect(abort),
    onHeaders: ({ statusCode = 0, statusMessage = '', rawHeaders }) =>
      handler.onHeaders(statusCode, bytesOf(rawHeaders), resume, statusMessage),
    onData: (chunk) => handler.onData(chunk) === false && pause(),
    onEnd: () => handler.onComplete([]),
    onError: (error) => handler.onError(error),
  };
}

function newer(handler: NewerHandler, given: Controller): Receiver {
  const controller = {
    ...given,
    aborted: false,
    abort(reason: unknown): void {
      controller.aborted = true;
      given.abort(reason);
    },
  };
  return {
    onStart: () => handler.onRequestStart(controller),
    onHeaders({ statusCode = 0, statusMessage = '', headers, rawHeaders }) {
      Object.assign(controller, { rawHeaders: bytesOf(rawHeaders) });
      handler.onResponseStart(controller, statusCode, headers, statusMessage);
    },
    onData: (chunk) => handler.onResponseData(controller, chunk),
    onEnd: () => handler.onResponseEnd(controller, {}),
    onError: (error) => handler.onResponseError(controller, error),
  };
}

function bytesOf(rawHeaders: readonly string[]): Buffer[] {
  return rawHeaders.map((text) => Buffer.from(text, 'latin1'));
}
