// The forms in which people and etcd itself write the address of a cluster.

import { resolve } from 'node:path';
import { expect, test } from 'vitest';
import { parseEtcdUrl, storedEtcdUrl } from '../../../src/database/etcd/address.ts';

test.each([
  ['etcd://a,b:1', 'etcd://a:2379,b:1'],
  ['a:1', 'etcd://a:1'],
  ['a:1,b:2', 'etcd://a:1,b:2'],
  ['http://a:1/', 'etcd://a:1'],
  [' http://a:1, http://b:2\n', 'etcd://a:1,b:2'],
  ['HTTPS://a:1,https://b:2', 'etcd://a:1,b:2?tls=true'],
  ['https://al:x,y%2F@a:1,https://b:2', 'etcd://al:x,y%2F@a:1,b:2?tls=true'],
  ['[::1]:1,[fd00::2]:2', 'etcd://[::1]:1,[fd00::2]:2'],
  ['http://[::ffff:10.0.0.1]', 'etcd://[::ffff:10.0.0.1]:2379'],
])('%j is stored as %s, which means the same', (url, stored) => {
  expect(storedEtcdUrl(url)).toBe(stored);
  expect(parseEtcdUrl(stored)).toEqual(parseEtcdUrl(url));
});

test('https:// turns on TLS, and http:// does not', () => {
  expect(parseEtcdUrl('https://a:1').tls).toEqual({});
  expect(parseEtcdUrl('http://a:1').tls).toBeNull();
});

test('certificates are stored with absolute paths', () => {
  const [, query] = storedEtcdUrl('a:1?ca=my%20ca.pem').split('?');
  expect(new URLSearchParams(query).get('ca')).toBe(resolve('my ca.pem'));
});

test.each([
  ['lab', 'etcd://HOST:2379'],
  ['unix:///run/etcd', 'etcd://HOST:2379'],
  ['a:70000', 'etcd://HOST:2379'],
  ['http://a:1,https://b:2', 'https:// for every server'],
  ['http://a:1?tls=true', 'https:// for every server'],
  ['a:1?tls=1', '?tls=true'],
  ['a:1?tls=', 'etcd://HOST:2379'],
  ['a:1?tls=false&tls=true', 'etcd://HOST:2379'],
  ['https://a:1?tls=false', 'remove one'],
  ['fd00::1', '[fd00::1]:2379'],
  ['etcd://al:x/y@a:1', '%2F'],
])('%s is refused with a hint at %s', (url, hint) => {
  expect(() => parseEtcdUrl(url)).toThrow(
    expect.objectContaining({ code: 'invalid-argument', hint: expect.stringContaining(hint) }),
  );
});
