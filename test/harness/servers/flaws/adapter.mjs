// The adapter of server.mjs. The setting `mistake` makes it wrong in the usual ways.

export default ({ settings: { mistake, read } }) => {
  const post = async (url, request) => {
    const response = await fetch(url, { method: 'POST', body: JSON.stringify(request) });
    if (!response.ok) throw new Error(await response.json());
    return response.json();
  };
  const call =
    (f, ...defaults) =>
    ({ url }, ...args) => {
      const result = post(url, [f, ...args, ...defaults]);
      return mistake === 'swallows' && f !== 'get' ? result.catch(() => null) : result;
    };
  const readSet = async (...args) => {
    const elements = await call(read === 'keeps' ? 'get' : 'take', [])(...args);
    if (read === 'breaks-off' && elements.length > 1) throw new Error('the connection broke');
    return elements;
  };
  return {
    open: (node) => node,
    isLeader: ({ name }) => name === 'node1',
    // No other node ever leads, so the first split lasts this much longer. A register shows a lost write only
    // to a read that follows before the next write, and a busy machine needs time for such a pair.
    failoverMs: 4000,
    hadNoEffect: ({ message }) =>
      mistake === 'no-effect' || ['no leader', 'out of order'].includes(message),
    workloads: {
      register: {
        read: call('get', null),
        write: call('put'),
        ...(mistake === 'broken-cas' && { cas: () => Promise.reject(new Error('syntax error')) }),
      },
      set: { add: call('push'), read: readSet },
      counter: { add: call('add'), read: call('get', 0) },
      append: { transact: call('transact') },
      bank: { create: call('put'), read: call('get', {}), transfer: call('transfer') },
    },
  };
};
