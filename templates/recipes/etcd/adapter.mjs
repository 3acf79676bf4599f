// A client of etcd's JSON API, in which keys and values are in Base64.

const encode = (text) => Buffer.from(text).toString('base64');
const decode = (text = '') => Buffer.from(text, 'base64').toString();

async function post({ url, closed }, path, body) {
  const request = { method: 'POST', body: JSON.stringify(body), signal: closed.signal };
  const response = await fetch(`${url}/v3/${path}`, request);
  const result = await response.json();
  if (!response.ok) throw new Error(result.message ?? result.error);
  return result;
}

/** @type {import('dsys/testing').AdapterModule<{ url: string, closed: AbortController }>} */
export default ({ settings }) => {
  const range = async (client, keys) => {
    const serializable = settings.reads === 'serializable';
    const { kvs = [] } = await post(client, 'kv/range', { ...keys, serializable });
    return kvs.map(({ value }) => decode(value));
  };
  const put = (key, value) => ({ key: encode(key), value: encode(value) });
  return {
    services: ['node'],
    open: ({ url }) => ({ url, closed: new AbortController() }),
    close: ({ closed }) => closed.abort(),
    async isLeader(client) {
      const { leader, header } = await post(client, 'maintenance/status', {});
      return leader === header.member_id;
    },
    hadNoEffect: (error) => error.cause?.code === 'ECONNREFUSED',
    workloads: {
      register: {
        read: async (client, key) => (await range(client, { key: encode(key) }))[0] ?? null,
        write: (client, key, value) => post(client, 'kv/put', put(key, value)),
        async cas(client, key, old, value) {
          const condition =
            old === null
              ? { target: 'VERSION', version: 0 }
              : { target: 'VALUE', value: encode(old) };
          const compare = [{ key: encode(key), result: 'EQUAL', ...condition }];
          const success = [{ requestPut: put(key, value) }];
          return (await post(client, 'kv/txn', { compare, success })).succeeded === true;
        },
      },
      set: {
        add: (client, key, element) => post(client, 'kv/put', put(key + element, `${element}`)),
        async read(client, key) {
          return (await range(client, { key: encode(key), range_end: encode(`${key}~`) })).map(
            Number,
          );
        },
      },
    },
  };
};
