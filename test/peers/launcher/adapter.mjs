// The adapter of server.mjs.

async function post(url, body) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.json());
  return response.json();
}

export default () => ({
  open: (node) => node,
  isLeader: ({ name }) => name === 'node1',
  failoverMs: 0,
  hadNoEffect: ({ message, cause }) =>
    message === 'full' || [message, cause?.code].includes('ECONNREFUSED'),
  workloads: {
    set: {
      add: ({ url }, key, element) => post(url, { key, element }),
      read: ({ url }, key) => post(url, { key }),
    },
  },
});
