// The adapter of server.mjs. The setting `bug` breaks it in one of several ways.

const never = () => new Promise(() => undefined);

async function post(url, body) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.json());
  return response.json();
}

export default ({ settings: { bug, elections }, require }) => {
  let writes = 0;
  console.log('this must not end up in the JSON');
  if (bug === 'driver') require('no-such-driver');
  const write = (url, key, value) => {
    writes += 1;
    if (bug === 'throws') throw new Error('out of order');
    if (bug === 'hangs' || (bug === 'hangs-later' && writes > 20)) return never();
    if (bug === 'typo' && writes === 5) url.post();
    if (bug === 'uncaught' && writes === 5) void Promise.reject(new Error('nobody waits for this'));
    if (bug === 'exits' && writes === 5) process.exit(3);
    while (bug === 'loops' && writes === 5);
    return post(url, { key, value });
  };
  const read = async (url, key) => {
    if (bug === 'no-reads' || (bug === 'hangs-later' && writes > 20))
      throw new Error('out of order');
    return bug === 'undefined' ? undefined : (await post(url, { key })).value;
  };
  return {
    services: ['db'],
    open: ({ url }) => url,
    isLeader: bug === 'no-roles' ? undefined : async (url) => (await post(url, {})).leads,
    hadNoEffect: ({ message }) => message === 'not the leader',
    timeoutMs: bug === 'none' ? 20_000 : 1000,
    failoverMs: elections === 'on' ? 60_000 : 2000,
    workloads: {
      register: { read, write },
      set: {
        add: (url, key, element) => post(url, { key, element }),
        read: async (url, key) => (await read(url, key)) ?? [],
      },
    },
  };
};
