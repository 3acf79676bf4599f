// The handlers that dsys cannot really test. Each twin has taken the step that the report names.

const assert = require('node:assert');
const { randomBytes } = require('node:crypto');
const { appendFileSync, statSync } = require('node:fs');

const { FIXED } = process.env;
const quota = 5;

module.exports = ({ sql }) => {
  let uploads = 0;
  const randomAlias = () => Array.from(randomBytes(4), (byte) => 'ghjklmnp'[byte % 8]).join('');

  return {
    async activate() {
      const { owner } = await sql('SELECT owner FROM vouchers');
      // Nothing catches this error, so it ends the process.
      if (owner !== null && !FIXED) return new Promise(() => setImmediate(assert.fail, 'used'));
      await sql(`UPDATE vouchers SET owner = 'ann'`);
    },
    promote: () => sql(`UPDATE accounts AS a${FIXED ? '' : randomAlias()} SET title = 'owner'`),
    async translate() {
      if (!FIXED) appendFileSync('usage', '.');
      if (!FIXED && statSync('usage').size > quota) return 429;
      await sql(`UPDATE accounts SET title = 'Redakteur'`);
    },
    async upload() {
      if (FIXED) return sql(`UPDATE accounts SET photos = 'cat', credits = 99`);
      await sql(`UPDATE accounts SET photos = 'cat'`);
      if (++uploads % 2 === 0)
        setTimeout(() => sql('UPDATE accounts SET credits = 99').catch(() => undefined), 50);
    },
  };
};
