// Classic bugs of programs that keep state in files. Each function returns the arguments of `simulate`.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { post, retry, serve } from './requests.mjs';

/** Skips what a crash has left of a record. */
function recordsIn(path) {
  const lines = fs.existsSync(path) ? fs.readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line) => /^<(\w+)>$/.exec(line)?.[1] ?? []);
}

/** A server that appends each name to its log before it responds. All names must be there in the end. */
function appendOnlyLog(append) {
  const store = ({ dir }) =>
    serve((path, name) => (path === '/add' ? append(`${dir}/log`, name) : recordsIn(`${dir}/log`)));
  const test = async ({ heal }) => {
    const names = ['ada', 'grace', 'barbara'];
    for (const name of names) await retry(() => post('http://store/add', name));
    await heal();
    const stored = await retry(() => post('http://store/list'));
    for (const name of names) assert.ok(stored.includes(name), `${name} is lost`);
  };
  return [{ programs: { store } }, test];
}

/** A write is acknowledged before it is synced. */
export function unsyncedAppend(isFixed) {
  return appendOnlyLog((path, name) =>
    fs.appendFileSync(path, `\n<${name}>\n`, { flush: isFixed }),
  );
}

/** After a failed write, the next record continues the line that was begun. */
export function partialRecord(isFixed) {
  const separator = isFixed ? '\n' : '';
  return appendOnlyLog((path, name) =>
    fs.appendFileSync(path, `${separator}<${name}>\n`, { flush: true }),
  );
}

/** An order is saved and acknowledged, but its mail is retried only from memory. */
export function missingOutbox(isFixed) {
  const mails = new Set();
  const mailer = () => serve((_, order) => void mails.add(order));
  const shop = async ({ dir }) => {
    const mail = (order) => void retry(() => post('http://mailer/send', order));
    if (isFixed) (await retry(() => recordsIn(`${dir}/orders`))).forEach(mail);
    serve((_, order) => {
      fs.appendFileSync(`${dir}/orders`, `\n<${order}>\n`, { flush: true });
      mail(order);
    });
  };
  const test = async ({ heal }) => {
    const orders = ['first', 'second'];
    for (const order of orders) await retry(() => post('http://shop/order', order));
    await sleep(100);
    await heal();
    await sleep(10_000);
    for (const order of orders) assert.ok(mails.has(order), `no mail for the ${order} order`);
  };
  return [{ setup: () => mails.clear(), programs: { mailer, shop } }, test];
}
