// The commands of docs/guide/real-databases.md, failover.md, power-cuts.md and your-own-servers.md,
// and what each must report.

export interface RecipeCase {
  readonly name: string;
  /** The arguments of `dsys run`. */
  readonly words: string;
  /** The name of the anomaly that it must find. null: it is a control, which must be valid. */
  readonly anomaly: string | null;
}

const powerCuts = '--workload set --faults power-cut';
const orders = '--config templates/samples/orders/dsys.yaml --workload set --lose COMMIT';
const sentinel = '--recipe redis-sentinel --workload set';
const cluster = '--recipe redis-cluster --workload set';
const registers = '--recipe postgres --workload register';
const lists = '--recipe postgres --workload append --rate 1000';
const failover = '--recipe postgres --set failover=on --workload set --faults split';
const patroni = '--recipe patroni --workload set --faults split --target pg';
const visits =
  '--recipe postgres --set failover=on --faults kill --duration 20s --ready / ' +
  '-- node templates/samples/visits/app.mjs';
const mongodb =
  '--recipe mongodb --workload set --faults split --duration 25s --clients 24 --rate 600';
const etcd = '--recipe etcd --workload register --faults split --duration 15s --clients 24';

const table: readonly (readonly [name: string, anomaly: string | null, words: string])[] = [
  ['redis-sentinel/split', 'lost-element', `${sentinel} --faults split --duration 20s`],
  ['redis-sentinel/control', null, sentinel],
  ['redis-cluster/split', 'lost-element', `${cluster} --faults split --duration 20s`],
  ['redis-cluster/control', null, `${cluster} --duration 5s`],
  ['postgres/replicas', 'stale-read', `${registers} --faults split --set reads=replicas`],
  ['postgres/primary-control', null, `${registers} --faults kill,pause --duration 15s`],
  [
    'postgres/read-committed',
    'lost-update',
    `${lists} --duration 5s --set isolation=read-committed --isolation snapshot-isolation`,
  ],
  [
    'postgres/repeatable-read',
    'G2',
    `${lists} --duration 5s --set isolation=repeatable-read --isolation serializable`,
  ],
  [
    'postgres/serializable-control',
    null,
    `${lists} --duration 25s --isolation serializable --faults kill,pause`,
  ],
  ['failover/asynchronous', 'lost-element', `${failover} --duration 10s --settle 15s`],
  ['failover/control', null, `${failover} --duration 30s --rate 400 --set synchronous-commit=on`],
  ['patroni/asynchronous', 'lost-element', `${patroni} --duration 12s --settle 20s`],
  ['patroni/control', null, `${patroni} --duration 30s --rate 400 --set synchronous-mode=on`],
  ['visits/pool-error', 'application-down', visits],
  ['visits/control', null, `${visits} --handle-errors`],
  ['mongodb/w-1', 'lost-element', `${mongodb} --set w=1`],
  ['mongodb/control', null, mongodb],
  ['etcd/serializable', 'stale-read', `${etcd} --set reads=serializable`],
  ['etcd/control', null, etcd],
  ['power-cut/redis', 'lost-element', `--recipe redis ${powerCuts} --settle 5s`],
  ['power-cut/redis-control', null, `--recipe redis ${powerCuts} --set appendfsync=always`],
  ['power-cut/etcd-control', null, `--recipe etcd ${powerCuts} --duration 20s`],
  ['power-cut/postgres-control', null, `--recipe postgres ${powerCuts} --duration 30s`],
  [
    'power-cut/postgres-asynchronous',
    'lost-element',
    `--recipe postgres ${powerCuts} --duration 15s --settle 5s --set synchronous-commit=off`,
  ],
  ['nats/power-cut', 'lost-element', `--recipe nats ${powerCuts} --settle 20s`],
  ['nats/control', null, '--recipe nats --workload set --faults kill --duration 20s'],
  [
    'rabbitmq/control',
    null,
    '--recipe rabbitmq --workload set --faults split --duration 20s --timeout 2m',
  ],
  ['orders/retry', 'duplicate-element', orders],
  ['orders/control', null, `${orders} --set idempotency-key=on`],
];

export const recipeCases: readonly RecipeCase[] = table.map(([name, anomaly, words]) => ({
  name,
  anomaly,
  words,
}));
