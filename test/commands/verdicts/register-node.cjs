// A node for `dsys test lin-kv` that passes every request to the service. Its first argument names a bug.

const bug = process.argv[2];
const asked = [];
const startMs = Date.now();

require('node:readline')
  .createInterface({ input: process.stdin })
  .on('line', (line) => {
    const { src, dest: self, body } = JSON.parse(line);
    const send = (dest, fields) => console.log(JSON.stringify({ src: self, dest, body: fields }));
    if (body.type === 'hello') return;
    if (body.type === 'init' && bug === 'greets' && self === 'n1') send('n2', { type: 'hello' });
    if (body.type === 'init') return send(src, { type: 'init_ok', in_reply_to: body.msg_id });
    if (bug === 'idle') return;
    if (bug === 'goes-silent' && self === 'n2' && Date.now() - startMs > 500) return;
    if (src !== 'lin-kv')
      return send('lin-kv', { ...body, msg_id: asked.push([src, body.msg_id]) });
    const [client, id] = asked[body.in_reply_to - 1];
    const lie = bug === 'invents' && body.type === 'read_ok' ? { value: -1 } : {};
    if (bug === 'denies-key' && body.code === 22) body.code = 20;
    send(client, { ...body, ...lie, in_reply_to: id });
  });
