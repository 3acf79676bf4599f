// `dsys export`: files that run a production etcd cluster with Docker Compose, systemd or Kubernetes, made
// from templates/etcd. Every server keeps one hour of history and at most 8 GiB.

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP, isIPv6 } from 'node:net';
import { join } from 'node:path';
import { type Cluster, kindOf } from '../../cluster/cluster.ts';
import { metricsAddress } from '../../cluster/status/probe.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, argumentError, DsysError, dsys, quoted } from '../../foundation/errors.ts';
import { packageRoot } from '../../foundation/package.ts';
import { tracesOf } from '../../timeline/open-telemetry.ts';
import { pastEventsOf } from './timelines.ts';

export interface Exported {
  /** The contents of the files, by name. */
  readonly files: Readonly<Record<string, string>>;
  /** The commands that use the files. */
  readonly steps: readonly string[];
  /** The address of the cluster for dsys; null: the files run no cluster. */
  readonly url: string | null;
  /** Who can reach or use the cluster, if that is more than the user may expect. */
  readonly warnings?: readonly { readonly message: string; readonly hint: string }[];
}

export interface Deployment {
  /** Where the files are written. The steps and the address refer to them there. */
  readonly directory: string;
  /** Encrypts all connections, and requires a certificate from clients and peers. */
  readonly tls: boolean;
}

const image = 'quay.io/coreos/etcd:v3.7.5';
/**
 * Where etcd keeps its data. The directory of a distribution's etcd package is avoided, because it may
 * already contain data.
 */
const dataDirectory = '/var/lib/etcd-production';
const clientPort = 2379;
const quotaBytes = 8 * 2 ** 30;
/** Where a container finds its certificates. */
const mountedCertificates = '/etc/etcd-tls';
/** The common name of the servers' certificate. Peers require it, so that a client cannot act as one. */
const serverName = 'etcd-server';

/** Writes the files and returns their paths. Never overwrites a file. */
export function writeExported(directory: string, { files }: Exported): readonly string[] {
  const paths = Object.keys(files).map((name) => join(directory, name));
  const taken = paths.find((path) => existsSync(path));
  if (taken !== undefined)
    throw new DsysError({
      code: 'already-exists',
      message: `${taken} already exists`,
      hint: 'delete it, or use another directory: --dir DIRECTORY',
    });
  mkdirSync(directory, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileWhole(join(directory, name), text);
  return paths;
}

/**
 * Creates the files for Docker Compose. All servers share one machine, so only container failures are
 * survived.
 */
export function forCompose(nodes: number, deployment: Deployment): Exported {
  const { tls, directory } = deployment;
  const servers = numbered(nodes).map((number) => {
    return { name: `etcd${number}`, host: `etcd${number}`, port: clientPort + 10 * (number - 1) };
  });
  const certificates = tls ? mountedCertificates : null;
  const mount = tls ? `, './tls/server:${certificates}:ro'` : '';
  const check = tls
    ? [
        '--endpoints=https://127.0.0.1:2379',
        `--cacert=${certificates}/ca.pem`,
        `--cert=${certificates}/cert.pem`,
        `--key=${certificates}/key.pem`,
      ]
    : [];
  const test = ['CMD', 'etcdctl', ...check.map((flag) => `'${flag}'`), 'endpoint', 'health'];
  const services = servers.flatMap((server) => [
    `${server.name}:`,
    `  image: ${image}`,
    '  restart: unless-stopped',
    '  command:',
    '    - etcd',
    ...flagsOf(server, servers, certificates).map((flag) => `    ${flag}`),
    `  volumes: ['${server.name}:${dataDirectory}'${mount}]`,
    `  ports: ['127.0.0.1:${server.port}:${clientPort}']`,
    `  healthcheck: { test: [${test.join(', ')}], interval: 10s }`,
  ]);
  const volumes = servers.map(({ name }) => `${name}: {}`).join(', ');
  const file = directory === '.' ? '' : ` --file ${pathIn(deployment, 'compose.yaml')}`;
  return withSecurity(deployment, {
    files: { 'compose.yaml': fill('compose.yaml', { nodes, services, volumes }) },
    steps: [`docker compose${file} up --detach --wait`],
    // Use the published ports, because the servers' host names do not resolve outside the containers.
    endpoints: servers.map(({ port }) => `127.0.0.1:${port}`),
    hosts: servers.map(({ host }) => host),
  });
}

/**
 * Creates the files for systemd, with one server per machine. `machines` are ssh targets such as
 * `user@host`.
 */
export function forSystemd(machines: readonly string[], deployment: Deployment): Exported {
  const { tls } = deployment;
  const hosts = machines.map(hostOf);
  if (new Set(hosts).size < hosts.length) throw invalidHosts('each server needs another machine');
  const servers = hosts.map((host, at) => ({ name: `etcd${at + 1}`, host: inUrl(host) }));
  // The service has a dynamic user who cannot read the private key, so systemd passes it as a credential.
  const certificates = tls ? '/run/credentials/etcd.service' : null;
  const credentials = tls
    ? ['ca.pem', 'cert.pem', 'key.pem'].map(
        (name) => `LoadCredential=${name}:/etc/etcd-tls/${name}`,
      )
    : [];
  const environments = servers.map((server, at) => {
    const lines = Object.entries(settingsOf(server, servers, certificates)).map(
      ([name, value]) => `ETCD_${name.toUpperCase().replaceAll('-', '_')}=${value}`,
    );
    return [`${hosts[at]}.env`, `${lines.join('\n')}\n`] as const;
  });
  const each = `for host in ${machines.join(' ')}; do`;
  const own = machines.some((machine) => machine.includes('@')) ? `\${host#*@}` : '$host';
  const here = deployment.directory === '.' ? '' : `${pathIn(deployment, '.')}/`;
  const unpack = `'mkdir -p /etc/etcd-tls && tar -xoC /etc/etcd-tls'`;
  const named = servers.filter(({ host }) => !canListenAt(host)).map(({ host }) => host);
  return withSecurity(deployment, {
    files: {
      'etcd.service': fill('etcd.service', { credentials }),
      ...Object.fromEntries(environments),
    },
    // Copy the files with ssh, because scp does not accept every form of address that ssh does.
    steps: [
      ...(tls ? [`${each} tar -cC ${here}tls/server . | ssh $host ${unpack}; done`] : []),
      `${each} ssh $host 'cat > /etc/etcd.env' < ${here}${own}.env; done`,
      `${each} ssh $host 'cat > /etc/systemd/system/etcd.service' < ${here}etcd.service; done`,
      `${each} ssh $host 'systemctl daemon-reload && systemctl enable etcd'; done`,
      // Restart instead of start, because the etcd package may have started its own server.
      `${each} ssh $host systemctl restart --no-block etcd; done`,
    ],
    endpoints: servers.map(({ host }) => `${host}:${clientPort}`),
    hosts,
    warnings: named.map((host) => ({
      message: `etcd listens on every interface of ${host}`,
      hint: 'give its IP address',
    })),
  });
}

interface EtcdFiles extends Omit<Exported, 'url'> {
  /** `host:port` of the servers, as the user reaches them. */
  readonly endpoints: readonly string[];
  /** The names and IP addresses that the servers' certificate must have. */
  readonly hosts: readonly string[];
}

/** With TLS, adds the script that creates the certificates. Without it, adds a warning to every file. */
function withSecurity(deployment: Deployment, exported: EtcdFiles): Exported {
  const { files, steps, endpoints, hosts, warnings = [] } = exported;
  const url = `etcd://${endpoints.join(',')}`;
  if (!deployment.tls) {
    const message = 'anyone who can reach etcd can read and write';
    const comment = `# Warning: ${message}, because it has no TLS and no login.\n`;
    return {
      files: Object.fromEntries(
        Object.entries(files).map(([name, text]) => [name, comment + text]),
      ),
      steps,
      url,
      warnings: [{ message, hint: 'leave out --no-tls to prevent that' }, ...warnings],
    };
  }
  // Published ports, port forwarding and ssh tunnels all reach a server at a loopback address.
  const names = [...new Set([...hosts, 'localhost', '127.0.0.1', '::1'])]
    .map((host) => `${isIP(host) ? 'IP' : 'DNS'}:${host}`)
    .join(',');
  const options = ['ca', 'cert', 'key'].map((name) => {
    const path = join(deployment.directory, 'tls/client', `${name}.pem`);
    return `${name}=${encodeURIComponent(path).replaceAll('%2F', '/')}`;
  });
  return {
    files: { ...files, 'certificates.sh': fill('certificates.sh', { names, serverName }) },
    steps: [`sh ${pathIn(deployment, 'certificates.sh')}`, ...steps],
    url: `${url}?${options.join('&')}`,
    warnings,
  };
}

/** The path of an exported file, as a word for a shell. */
function pathIn({ directory }: Deployment, name: string): string {
  return quoted(join(directory, name));
}

/** Returns the host of an ssh target, without the user name. */
function hostOf(machine: string): string {
  const [, host = ''] = /^(?:[\w.-]+@)?([\w.:-]+)$/.exec(machine) ?? [];
  const isName = /^[a-z\d]([\w.-]*[a-z\d])?$/i.test(host);
  if (isName || isIPv6(host)) return host;
  throw invalidHosts(`${JSON.stringify(machine)} is not the name or address of a machine`);
}

function inUrl(host: string): string {
  return isIPv6(host) ? `[${host}]` : host;
}

function invalidHosts(message: string): DsysError {
  return argumentError(
    message,
    'name the machines without ports: --hosts 10.0.0.1,10.0.0.2,10.0.0.3',
  );
}

export function forKubernetes(nodes: number, deployment: Deployment): Exported {
  const { tls } = deployment;
  const servers = numbered(nodes).map((number) => {
    return { name: `etcd-${number - 1}`, host: `etcd-${number - 1}.etcd-peers` };
  });
  const own = { name: '$(POD_NAME)', host: '$(POD_NAME).etcd-peers' };
  const values = {
    nodes,
    image,
    spare: Math.max(1, Math.floor((nodes - 1) / 2)),
    // The readiness probe has no certificate, so it gets a port that serves only health and metrics.
    flags: tls
      ? [
          ...flagsOf(own, servers, mountedCertificates),
          '- --listen-metrics-urls=http://0.0.0.0:2381',
        ]
      : flagsOf(own, servers, null),
    probePort: tls ? 2381 : 'client',
    mounts: tls ? [`- { name: tls, mountPath: ${mountedCertificates}, readOnly: true }`] : [],
    volumes: tls ? ['volumes: [{ name: tls, secret: { secretName: etcd-tls } }]'] : [],
  };
  const secret = `kubectl create secret generic etcd-tls --from-file ${pathIn(deployment, 'tls/server')}`;
  return withSecurity(deployment, {
    files: { 'etcd.yaml': fill('kubernetes.yaml', values) },
    steps: [
      ...(tls ? [secret] : []),
      `kubectl apply -f ${pathIn(deployment, 'etcd.yaml')}`,
      `kubectl port-forward service/etcd ${clientPort}`,
    ],
    endpoints: [`127.0.0.1:${clientPort}`],
    // certificates.sh fills in the namespace.
    hosts: ['etcd', ...servers.map(({ host }) => host)].flatMap((host) =>
      ['', '.$NAMESPACE', '.$NAMESPACE.svc', '.$NAMESPACE.svc.cluster.local'].map(
        (domain) => host + domain,
      ),
    ),
  });
}

interface Server {
  readonly name: string;
  /** The host as written in a URL, so an IPv6 address is in brackets. */
  readonly host: string;
}

function numbered(count: number): readonly number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}

/** etcd refuses to listen at a host name other than localhost. */
function canListenAt(host: string): boolean {
  return host === 'localhost' || isIP(host.replace(/^\[(.*)\]$/, '$1')) !== 0;
}

/**
 * Returns etcd's settings by flag name. Its environment variables have the corresponding names.
 * `certificates` is the directory in which the server finds them, or null without TLS.
 */
function settingsOf(
  { name, host }: Server,
  servers: readonly Server[],
  certificates: string | null,
): Readonly<Record<string, string>> {
  const scheme = certificates === null ? 'http' : 'https';
  const listening = canListenAt(host) ? host : '0.0.0.0';
  return {
    name,
    'data-dir': dataDirectory,
    'listen-client-urls': `${scheme}://${listening}:${clientPort}`,
    'advertise-client-urls': `${scheme}://${host}:${clientPort}`,
    'listen-peer-urls': `${scheme}://${listening}:2380`,
    'initial-advertise-peer-urls': `${scheme}://${host}:2380`,
    'initial-cluster': servers
      .map((each) => `${each.name}=${scheme}://${each.host}:2380`)
      .join(','),
    'initial-cluster-token': 'production',
    'auto-compaction-mode': 'periodic',
    'auto-compaction-retention': '1h',
    'quota-backend-bytes': String(quotaBytes),
    ...(certificates !== null && {
      ...tlsSettings('', certificates),
      ...tlsSettings('peer-', certificates),
      'peer-cert-allowed-cn': serverName,
    }),
  };
}

function tlsSettings(side: '' | 'peer-', certificates: string): Readonly<Record<string, string>> {
  return {
    [`${side}cert-file`]: `${certificates}/cert.pem`,
    [`${side}key-file`]: `${certificates}/key.pem`,
    [`${side}trusted-ca-file`]: `${certificates}/ca.pem`,
    [`${side}client-cert-auth`]: 'true',
  };
}

/** Formats the settings as a YAML list of flags. */
function flagsOf(
  server: Server,
  servers: readonly Server[],
  certificates: string | null,
): readonly string[] {
  const settings = settingsOf(server, servers, certificates);
  return Object.entries(settings).map(([name, value]) => `- --${name}=${value}`);
}

/**
 * Fills in the `{{name}}` placeholders of a template. Each line of a list is indented like its placeholder,
 * and an empty list leaves no line.
 */
function fill(
  template: string,
  values: Readonly<Record<string, string | number | readonly string[]>>,
): string {
  const text = readFileSync(join(packageRoot(), 'templates/etcd', template), 'utf8');
  return text.replace(/( *)\{\{(\w+)\}\}(\n?)/g, (_, indent: string, name: string, end: string) => {
    const value = values[name];
    const lines = typeof value === 'object' ? value : [String(value)];
    return lines.map((line) => indent + line + end).join('');
  });
}

// Where the nodes of a cluster serve their metrics, and the files with which Prometheus, Grafana and
// OpenTelemetry show them (`dsys export`).

export function forPrometheus(cluster: Cluster): Exported {
  expectCapability(kindOf(cluster), 'metrics');
  const { name } = cluster.paths;
  const targets = cluster.nodes.flatMap((node) => [
    `      - targets: ['${expectAddress(cluster, node)}']`,
    `        labels: { cluster: ${name}, node: ${node} }`,
  ]);
  const lines = [
    'scrape_configs:',
    '  - job_name: dsys',
    '    scrape_interval: 5s',
    '    static_configs:',
    ...targets,
  ];
  const steps = ['prometheus --config.file prometheus.yml'];
  return { files: { 'prometheus.yml': `${lines.join('\n')}\n` }, steps, url: null };
}

export function forGrafana(cluster: Cluster): Exported {
  expectCapability(kindOf(cluster), 'metrics');
  const text = JSON.stringify(dashboardOf(cluster.paths.name), null, 2);
  return { files: { 'dashboard.json': `${text}\n` }, steps: [], url: null };
}

/** Exports the operations that the nodes have recorded as OTLP traces. */
export async function forTraces(cluster: Cluster): Promise<Exported> {
  expectCapability(kindOf(cluster), 'memory');
  const traces = tracesOf(await pastEventsOf(cluster));
  return { files: { 'traces.json': `${JSON.stringify(traces)}\n` }, steps: [], url: null };
}

function expectAddress(cluster: Cluster, node: string): string {
  const address = metricsAddress(cluster, node);
  if (address !== null) return address;
  throw new DsysError({
    code: 'not-running',
    message: `${node} has not served metrics yet, so its port is unknown`,
    hint: advice`restart it: ${dsys`restart ${node}`}`,
    details: { node },
  });
}

// The Grafana dashboard of a cluster (`dsys export grafana`). A test checks that nodes have all metrics
// which it queries.

interface Panel {
  readonly title: string;
  /** The unit, by its name in Grafana. */
  readonly unit: string;
  /** PromQL queries, by their label in the legend. `$` is replaced by the selector for the cluster. */
  readonly queries: Readonly<Record<string, string>>;
}

const latency = (quantile: number): string =>
  `histogram_quantile(${quantile}, ` +
  'sum by (le) (rate(dsys_request_duration_seconds_bucket{$}[1m])))';

const panels: readonly Panel[] = [
  {
    title: 'Requests by operation',
    unit: 'reqps',
    queries: { '{{operation}}': 'sum by (operation) (rate(dsys_requests_total{$}[1m]))' },
  },
  {
    title: 'Refused requests by reason',
    unit: 'reqps',
    queries: { '{{result}}': 'sum by (result) (rate(dsys_results_total{$,result!="ok"}[1m]))' },
  },
  {
    title: 'Latency of requests',
    unit: 's',
    queries: { median: latency(0.5), '99 %': latency(0.99) },
  },
  {
    title: 'Groups led by each node',
    unit: 'none',
    queries: { '{{node}}': 'dsys_replicas{$,role="leader"}' },
  },
  {
    title: 'Leader changes, and replicas without a leader',
    unit: 'none',
    queries: {
      '{{node}}: changes in a minute': 'increase(dsys_leader_changes_total{$}[1m])',
      '{{node}}: without a leader': 'dsys_leaderless_replicas{$}',
    },
  },
  {
    title: 'Log entries that a node has not applied yet',
    unit: 'none',
    queries: {
      '{{node}}':
        'sum by (node) (max by (group) (dsys_commit_index{$}) ' +
        '- on (group) group_right () dsys_applied_index{$})',
    },
  },
  {
    title: 'What the nodes believe about each other',
    unit: 'none',
    queries: { '{{peer}} is {{belief}}': 'sum by (peer, belief) (dsys_peer_belief{$})' },
  },
  {
    title: 'Conflicts, and pending writes at one',
    unit: 'none',
    queries: {
      '{{node}}: conflicts': 'dsys_conflicts{$}',
      '{{node}}: pending': 'dsys_pending_one_writes{$}',
    },
  },
  {
    title: 'Dropped frames by reason',
    unit: 'pps',
    queries: { '{{reason}}': 'sum by (reason) (rate(dsys_dropped_frames_total{$}[1m]))' },
  },
  {
    title: 'CPU time',
    unit: 'percentunit',
    queries: { '{{node}}': 'rate(process_cpu_seconds_total{$}[1m])' },
  },
  {
    title: 'Memory',
    unit: 'bytes',
    queries: { '{{node}}': 'process_resident_memory_bytes{$}' },
  },
];

const columns = 2;
const width = 12;
const height = 8;
/** The data source, which the user selects at the top of the dashboard. */
const datasource = { type: 'prometheus', uid: `\${datasource}` };

export function dashboardOf(cluster: string) {
  return {
    title: `dsys ${cluster}`,
    uid: `dsys-${cluster}`,
    schemaVersion: 39,
    refresh: '5s',
    time: { from: 'now-15m', to: 'now' },
    templating: { list: [{ name: 'datasource', type: 'datasource', query: 'prometheus' }] },
    panels: panels.map(({ title, unit, queries }, at) => ({
      id: at + 1,
      title,
      type: 'timeseries',
      datasource,
      gridPos: {
        x: width * (at % columns),
        y: height * Math.floor(at / columns),
        w: width,
        h: height,
      },
      fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
      targets: Object.entries(queries).map(([legendFormat, query], target) => ({
        refId: String.fromCharCode(65 + target),
        expr: query.replaceAll('$', `cluster="${cluster}"`),
        legendFormat,
      })),
    })),
  };
}
