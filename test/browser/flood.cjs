// A broadcast node that passes each new value to its neighbors once, so a split loses values.

const values = new Set();
let neighbors = [];

require('node:readline')
  .createInterface({ input: process.stdin })
  .on('line', (line) => {
    const { src, dest, body } = JSON.parse(line);
    const send = (to, fields) => console.log(JSON.stringify({ src: dest, dest: to, body: fields }));
    if (body.type === 'topology') neighbors = body.topology[dest];
    if ('message' in body && !values.has(body.message)) {
      values.add(body.message);
      for (const next of neighbors) send(next, { type: 'gossip', message: body.message });
    }
    const messages = body.type === 'read' ? [...values] : undefined;
    if (body.msg_id) send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, messages });
  });
