// The sink has no leader and no workloads.

export default () => ({ open: () => null, close: () => null, workloads: {} });
