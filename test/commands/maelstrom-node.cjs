#!/usr/bin/env node
// A node for echo, unique-ids, broadcast and kafka that uses n0 as its hub. Its argument names a variant.

const variant = process.argv[2];
const seen = new Set();
const logs = {};
const commits = {};
let self = '';
let nodes = [];
let ids = 0;
let polls = 0;

// With `large-offsets`, the offset 7 is 1750000000000000007 in messages.
const isLarge = variant === 'large-offsets';
const shown = (offset) => (isLarge ? `#${1750000000000000000n + BigInt(offset)}` : offset);
const parse = (line) => JSON.parse(isLarge ? line.replace(/\b1750{9}0*(?=\d)/g, '') : line);
const format = (message) => JSON.stringify(message).replace(/"#(\d+)"/g, '$1');

const send = (dest, body) => console.log(format({ src: self, dest, body }));

function spread(message) {
  if (seen.has(message)) return;
  seen.add(message);
  for (const node of self === 'n0' ? nodes.slice(1) : ['n0']) send(node, { type: 'pass', message });
}

function page(key, from) {
  const all = (logs[key] ?? []).map((msg, offset) => [shown(offset), msg]);
  if (variant === 'empty-polls') return ++polls % 3 === 0 ? [] : all.slice(from, from + 5);
  return all.slice(from, variant === 'loses-last' ? -1 : undefined);
}

const respond = {
  init({ node_id, node_ids }) {
    [self, nodes] = [node_id, node_ids];
    console.error(`started as ${self}`);
  },
  topology() {},
  echo: ({ echo }) => ({ echo }),
  generate: () => ({ id: [self, ++ids] }),
  broadcast: ({ message }) => spread(message),
  read: () => ({
    [variant === 'wrong-name' ? 'value' : 'messages']:
      variant === 'invents' && ++polls === 2 ? [-1] : [...seen],
    ...(variant === 'extra-field' && { note: 'hello' }),
  }),
  send({ key, msg }) {
    logs[key] ??= [];
    return { offset: shown(logs[key].push(msg) - 1) };
  },
  poll: ({ offsets }) => ({
    msgs: Object.fromEntries(Object.entries(offsets).map(([key, from]) => [key, page(key, from)])),
  }),
  commit_offsets({ offsets }) {
    for (const key in offsets) commits[key] = shown(offsets[key]);
  },
  list_committed_offsets: () => ({ offsets: variant === 'drops-commits' ? {} : commits }),
};

require('node:readline')
  .createInterface({ input: process.stdin })
  .on('line', (line) => {
    const { src, body } = parse(line);
    if (body.type === 'pass') return spread(body.message);
    if (variant === 'central' && body.type === 'generate' && self !== 'n0')
      return console.log(JSON.stringify({ src, dest: 'n0', body }));
    const response = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
    const fields = respond[body.type](body);
    const delayMs = variant === 'slow' && body.type === 'echo' ? 1500 : 0;
    setTimeout(() => send(src, { ...response, ...fields }), delayMs);
  });
