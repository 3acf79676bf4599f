// Customers of the shop, for the workload set: every element is an item that is ordered once.

async function send(url, options) {
  const response = await fetch(url, options);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/** @type {import('dsys/testing').ClientAdapter<string>} */
export default {
  services: ['app'],
  open: ({ url }) => `${url}/orders`,
  workloads: {
    set: {
      add: (url, customer, item) =>
        send(url, { method: 'POST', body: JSON.stringify({ customer, item }) }),
      read: (url, customer) => send(`${url}?${new URLSearchParams({ customer })}`),
    },
  },
};
