// A node for unique-ids, g-counter and the reads of lin-kv, beside the starter. Its argument names how it behaves.

import { node, on, publish, reply, rpc } from './node.mjs';

const variant = process.argv[2];
let requests = 0;
let isStuck = false;

/** Each returns whether the node serves a write; null: it does not respond. */
const variants = {
  alone: () => true,
  'only-reads': () => false,
  idle: () => null,
  'only-n1': () => node.id === 'n1',
  'needs-all': async () => (await pingAll()).every(Boolean),
  async 'never-recovers'() {
    isStuck ||= !(await pingAll()).every(Boolean);
    return !isStuck;
  },
  'n2-hangs'() {
    if (node.id !== 'n2' || requests < 10) return true;
    if (!isStuck) setInterval(() => rpc('n1', { type: 'fetch', index: 7 }), 100);
    isStuck = true;
    publish({ waitsFor: 7 });
    return null;
  },
  'all-lead'() {
    publish({ role: 'leader', term: 1 });
    return true;
  },
  'n3-leads'() {
    void pingAll();
    return true;
  },
  'each-leads'() {
    publish({ role: 'leader', term: node.id });
    return true;
  },
  'omits-term'() {
    publish({ role: 'leader', ...(requests !== 3 && { term: node.id }) });
    return true;
  },
  'garbles-state'() {
    publish({ role: 'leader', term: node.id });
    if (requests === 4) console.error('dsys.state {"role":');
    return true;
  },
  async 'hangs-when-cut'() {
    isStuck ||= !(await pingAll()).some(Boolean);
    return isStuck ? null : true;
  },
};

if (variant === 'n3-leads' && process.env.DSYS_NODE === 'n3') publish({ role: 'leader', term: 1 });

const pingAll = () => Promise.all(node.peers.map((peer) => rpc(peer, { type: 'ping' }, 200)));

on('ping', (request) => reply(request, { type: 'ping_ok' }));
on('fetch', (request) => reply(request, { type: 'fetch_ok', found: false }));
on('read', (request) => {
  if (variant === 'reads-at-n1')
    reply(request, { type: 'error', code: node.id === 'n1' ? 20 : 11 });
  else if (variant !== 'idle') reply(request, { type: 'read_ok', value: 0 });
});

for (const type of ['generate', 'add'])
  on(type, async (request) => {
    requests += 1;
    const serves = await variants[variant]();
    if (serves) reply(request, { type: `${type}_ok`, id: request.body.msg_id });
    else if (serves === false) reply(request, { type: 'error', code: 11 });
  });
