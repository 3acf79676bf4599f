// The certificates of `dsys export` pass the strict check of OpenSSL. Needs `openssl` on PATH.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { Lab } from '../commands/lab.ts';

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

const succeeds = async (line: string) =>
  (await lab.shell(`cd '${lab.home}' && ${line}`)).code === 0;
const verifies = (owner: string, flags: string) =>
  succeeds(
    `openssl verify -x509_strict -auth_level 2 -CAfile tls/client/ca.pem ${flags} tls/${owner}/cert.pem`,
  );

test.each([
  ['compose', '', ['etcd1', 'etcd3']],
  ['systemd --hosts a.example', '', ['a.example']],
  ['kubernetes', '', ['etcd', 'etcd.default.svc', 'etcd-0.etcd-peers']],
  [
    'kubernetes',
    'shop',
    ['etcd.shop', 'etcd.shop.svc.cluster.local', 'etcd-2.etcd-peers.shop.svc'],
  ],
])('%s %s has certificates for localhost and %j', async (target, namespace, names) => {
  expect(await succeeds(`dsys export ${target} && NAMESPACE=${namespace} sh certificates.sh`)).toBe(
    true,
  );
  for (const name of ['localhost', ...names])
    expect(await verifies('server', `-purpose sslserver -verify_hostname ${name}`), name).toBe(
      true,
    );
  for (const address of ['127.0.0.1', '::1'])
    expect(await verifies('server', `-verify_ip ${address}`), address).toBe(true);
  for (const owner of ['server', 'client'])
    expect(await verifies(owner, '-purpose sslclient')).toBe(true);
  expect(await verifies('server', '-verify_hostname other.example')).toBe(false);
  expect(await verifies('client', '-purpose sslserver')).toBe(false);
});

test('a renewal that fails keeps the old key and certificate', async () => {
  expect(
    await succeeds('dsys export compose && sh certificates.sh && cp -r tls/server before'),
  ).toBe(true);
  expect(await succeeds('echo damaged >tls/ca-key.pem && sh certificates.sh')).toBe(false);
  expect(await succeeds('diff -r before tls/server')).toBe(true);
});
