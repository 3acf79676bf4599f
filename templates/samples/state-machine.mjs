// What raft.mjs replicates: the requests of four workloads, as a single server would answer them.

const values = new Map();
const committed = new Map();

const missing = { type: 'error', code: 20, text: 'the key has no value' };
const different = { type: 'error', code: 22, text: 'the key has another value' };

const listAt = (key) => values.get(key) ?? [];

/** Returns the fields of the response. */
export function execute(request) {
  return operations[request.type]?.(request) ?? { type: 'error', code: 10, text: 'not supported' };
}

const operations = {
  read: ({ key }) => (values.has(key) ? { value: values.get(key) } : missing),
  write({ key, value }) {
    values.set(key, value);
    return {};
  },
  cas({ key, from, to }) {
    if (!values.has(key)) return missing;
    return values.get(key) === from ? operations.write({ key, value: to }) : different;
  },
  txn: ({ txn }) => ({ txn: txn.map(step) }),
  send({ key, msg }) {
    const offset = listAt(key).length;
    step(['append', key, [offset, msg]]);
    return { offset };
  },
  poll({ offsets }) {
    const page = ([key, from]) => [key, listAt(key).slice(from, from + 20)];
    return { msgs: Object.fromEntries(Object.entries(offsets).map(page)) };
  },
  commit_offsets({ offsets }) {
    for (const [key, offset] of Object.entries(offsets))
      committed.set(key, Math.max(offset, committed.get(key) ?? 0));
    return {};
  },
  list_committed_offsets: ({ keys }) => ({
    offsets: Object.fromEntries([...committed].filter(([key]) => keys.includes(key))),
  }),
};

function step([f, key, value]) {
  if (f === 'r') return [f, key, values.get(key) ?? null];
  values.set(key, f === 'append' ? [...listAt(key), value] : value);
  return [f, key, value];
}
