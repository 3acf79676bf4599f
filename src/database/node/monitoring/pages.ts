// The pages that a node serves over HTTP: /metrics, /livez and /readyz, all in plain text. The names and
// the meaning of the last two are those of Kubernetes.

import { createServer, type IncomingMessage, type Server } from 'node:http';
import { controlGroup } from '../../../core/model/ids.ts';
import type { GroupStatus } from '../../../core/model/status.ts';
import { formatMetrics, type MonitoredNode, metricsOf } from './metrics.ts';

interface Page {
  readonly status: number;
  readonly text: string;
  readonly type?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

type Pages = Readonly<Record<string, (node: MonitoredNode) => Page | Promise<Page>>>;

const idleMs = 30_000;

const pages: Pages = {
  '/metrics': async (node) => ({ status: 200, ...(await formatMetrics(metricsOf(node))) }),
  '/livez': ({ loop }) => health(loop.phase === 'stopped' ? ['the node has stopped'] : []),
  '/readyz': (node) => health(problemsOf(node)),
};

/** Creates an HTTP server that does not listen itself. The caller passes connections to it. */
export function servePages(node: MonitoredNode): Server {
  const server = createServer(async (request, response) => {
    const page = await pageFor(node, request).catch((cause) => plain(500, String(cause)));
    const { status, text, type = 'text/plain; charset=utf-8', headers = {} } = page;
    response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store', ...headers });
    response.end(text);
  });
  server.timeout = idleMs;
  return server;
}

async function pageFor(node: MonitoredNode, request: IncomingMessage): Promise<Page> {
  const { method = '', url = '', headers } = request;
  const { host = 'localhost' } = headers;
  // Reject other host names, which a web page could use to read the response (DNS rebinding). Browsers
  // always send the name, but some health checkers do not.
  if (!/^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/i.test(host))
    return plain(403, `host ${host} is not allowed; use 127.0.0.1`);
  const [path = ''] = url.split('?');
  const page = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (page === undefined)
    return plain(404, `there is no ${path}; use ${Object.keys(pages).join(', ')}`);
  if (method !== 'GET' && method !== 'HEAD')
    return { ...plain(405, `${method} is not allowed; use GET`), headers: { allow: 'GET, HEAD' } };
  return page(node);
}

function health(problems: readonly string[]): Page {
  return problems.length === 0 ? plain(200, 'ok') : plain(503, problems.join('\n'));
}

function plain(status: number, text: string): Page {
  return { status, text: `${text}\n` };
}

/** A node counts as ready while it has at most this many committed entries left to apply. */
const unappliedMax = 1000;

/** Lists the reasons why the node cannot serve requests, as readable text. Empty if the node is ready. */
export function problemsOf({ machine, loop }: MonitoredNode): readonly string[] {
  if (loop.phase !== 'running') return [`the node is ${loop.phase}`];
  const { node, groups } = machine.status();
  if (!groups.some(({ group }) => group === controlGroup))
    return ['the node is joining and has not heard from the control group yet'];
  return groups.flatMap((status) => {
    const replica = machine.replica(status.group);
    // A replica that has left its group only waits to be removed, so it does not affect readiness.
    if (replica === undefined || replica.hasLeftGroup) return [];
    const isControl = status.group === controlGroup;
    const name = isControl ? 'the control group' : `partition ${status.group}`;
    if (status.leader === null) return [`${name} has no leader`];
    // Only a few nodes vote in the control group, so being a learner there does not mean being behind.
    const isCopy = isControl || replica.isCopy(node);
    const isBehind = !isCopy || unappliedOf(status) > unappliedMax;
    return isBehind ? [`the replica of ${name} is still catching up`] : [];
  });
}

function unappliedOf({ commitIndex, appliedIndex }: GroupStatus): number {
  return commitIndex - appliedIndex;
}
