// The thread that runs an adapter (adapter-thread.ts starts it). Whatever the adapter or its driver does, be
// it an endless loop, an uncaught error or a socket that stays open, the command goes on and can end.

import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parentPort, workerData } from 'node:worker_threads';
import { assertNever } from '../../../core/model/assert.ts';
import { hasCode } from '../../../foundation/atomic-files.ts';
import { succeeds } from '../../../foundation/if-possible.ts';
import { shortened } from '../../../foundation/phrases.ts';
import type { AdapterModule, ClientAdapter } from './adapter.ts';
import { ContractError, checkedResult, describeAdapter } from './contract.ts';
import { Destinations } from './destinations.ts';
import type {
  AdapterError,
  AdapterMessage,
  AdapterRequest,
  AdapterResponse,
  AdapterSource,
} from './messages.ts';
import { Attempt } from './refusals.ts';

type Functions = Readonly<Record<string, (...args: unknown[]) => unknown>>;

const { path, project, settings } = workerData as AdapterSource;
const messageLengthMax = 300;
const clients = new Map<number, Promise<unknown>>();
let adapter: ClientAdapter<unknown> | undefined;

const destinations = new Destinations();
destinations.allow(Object.values(settings));
destinations.enforce((destination) => {
  const error = new ContractError(
    `it connects to ${destination}, which is no address of this cluster; if it has opened a node of ` +
      'another service, list its own in `services`',
  );
  // Report the error directly as well, because the driver may catch it.
  respond({ id: null, error: errorOf(error) });
  return error;
});

Attempt.followWrites();

// Redirect the adapter's stdout to stderr, because stdout is reserved for the command's result.
process.stdout.write = process.stderr.write.bind(process.stderr);

parentPort?.on('message', ({ id, ...request }: AdapterRequest & { readonly id: number }) => {
  const attempt = new Attempt('isProbe' in request && request.isProbe);
  attempt
    .run(() => serve(request))
    .then(
      (value) => respond({ id, value }),
      (cause) =>
        respond({ id, error: { ...errorOf(cause), isRefused: attempt.wasRefused(cause) } }),
    );
});
process.on('uncaughtException', (cause) => {
  const message = `uncaught ${textOf(cause)}${placeOf(cause)}`;
  respond({ id: null, error: { message, hadNoEffect: false, isBug: true } });
});

function respond(response: AdapterResponse): void {
  parentPort?.postMessage({
    response,
    probes: Attempt.probeConnections(),
  } satisfies AdapterMessage);
}

async function serve(request: AdapterRequest): Promise<unknown> {
  const loaded = adapter ?? (await load());
  adapter = loaded;
  switch (request.kind) {
    case 'describe':
      return describeAdapter(loaded);
    case 'open': {
      destinations.allow(request.destinations);
      const opened = (async () => loaded.open(request.node, request.nodes))();
      clients.set(request.client, opened);
      return void (await opened);
    }
    case 'call': {
      const { client, name, args } = request;
      const [first = '', operation] = name.split('.');
      const owner = operation === undefined ? loaded : Reflect.get(loaded.workloads ?? {}, first);
      const opened = await clients.get(client);
      const value = await (owner as Functions)[operation ?? first]?.(
        opened,
        ...structuredClone(args),
      );
      return checkedResult(name, value, args);
    }
    case 'close': {
      const opened = clients.get(request.client);
      clients.delete(request.client);
      return void (await opened?.then((client) => loaded.close?.(client)));
    }
    default:
      return assertNever(request);
  }
}

async function load(): Promise<ClientAdapter<unknown>> {
  const module: { readonly default: AdapterModule<unknown> } = await import(
    pathToFileURL(path).href
  );
  const given = module.default;
  return typeof given === 'function' ? given({ settings, require: requireDriver }) : given;
}

function requireDriver<Driver>(name: string): Driver {
  const places = [
    [path, name],
    [join(project, 'package.json'), name],
    [import.meta.url, `#packages/${name}`],
  ] as const;
  for (const [from, specifier] of places) {
    const loader = createRequire(from);
    if (!succeeds(() => loader.resolve(specifier))) continue;
    return loader(specifier);
  }
  throw Object.assign(new Error(`Cannot find package '${name}'`), { code: 'ERR_MODULE_NOT_FOUND' });
}

function errorOf(cause: unknown): AdapterError {
  const bug = (message: string): AdapterError => ({ message, hadNoEffect: false, isBug: true });
  const [, missing] =
    /^Cannot find package '(.+?)'/.exec((cause as Error | null)?.message ?? '') ?? [];
  if (missing !== undefined && hasCode(cause, 'ERR_MODULE_NOT_FOUND'))
    return { ...bug(`the package ${missing} is not installed`), hint: `npm install ${missing}` };
  if (cause instanceof ContractError) return bug(cause.message);
  if (adapter === undefined || isProgrammingError(cause))
    return bug(`${textOf(cause)}${placeOf(cause)}`);
  try {
    const hadNoEffect = adapter.hadNoEffect?.(cause as Error) === true;
    return { message: textOf(cause), hadNoEffect, isBug: false };
  } catch (second) {
    return bug(`hadNoEffect threw ${textOf(second)}${placeOf(second)}`);
  }
}

/** Is this a TypeError or ReferenceError in the adapter's own code? Drivers throw these classes too. */
function isProgrammingError(cause: unknown): boolean {
  if (!(cause instanceof TypeError || cause instanceof ReferenceError)) return false;
  return lineIn(framesOf(cause)[0] ?? '') !== undefined;
}

function framesOf(cause: unknown): readonly string[] {
  const stack = cause instanceof Error ? String(cause.stack) : '';
  return stack.split('\n').filter((line) => /^\s+at /.test(line));
}

/**
 * Returns the frame's line number if it is in the adapter. ES modules appear by URL, and CommonJS modules
 * by path.
 */
function lineIn(frame: string): string | undefined {
  const rest = frame.split(pathToFileURL(path).href)[1] ?? frame.split(path)[1];
  return /^:(\d+)/.exec(rest ?? '')?.[1];
}

/** Such as ` (adapter.mjs, line 12)`. A driver can throw without the adapter on its stack. */
function placeOf(cause: unknown): string {
  const frames = framesOf(cause);
  const line = frames.map(lineIn).find(Boolean);
  if (line !== undefined) return ` (${basename(path)}, line ${line})`;
  const [, file, number] = /.*\/node_modules\/(.+):(\d+):\d+/.exec(frames.join('\n')) ?? [];
  return file === undefined ? '' : ` (${file}, line ${number})`;
}

function textOf(cause: unknown): string {
  const inner =
    cause instanceof Error && cause.cause instanceof Error ? `: ${cause.cause.message}` : '';
  const text = cause instanceof Error && cause.name === 'Error' ? cause.message : String(cause);
  return shortened(`${text}${inner}`.replaceAll(/\s+/g, ' '), messageLengthMax);
}
