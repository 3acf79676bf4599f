// Files for production clusters of etcd.

import { describe, expect, test } from 'vitest';
import { parseYaml } from '../../../src/foundation/home/yaml.ts';
import { forCompose, forKubernetes, forSystemd } from '../../../src/harness/inspection/export.ts';

describe('systemd', () => {
  const settingsOf = (text = '') =>
    Object.fromEntries(
      text
        .trim()
        .split('\n')
        .map((line) => line.split(/=(.*)/s)),
    );

  test('IPv6 addresses have brackets in URLs, and only there', () => {
    const { files, url, steps } = forSystemd(['fd00::1', 'fd00::2']);
    expect(Object.keys(files)).toEqual(['etcd.service', 'fd00::1.env', 'fd00::2.env']);
    expect(settingsOf(files['fd00::1.env'])).toMatchObject({
      ETCD_LISTEN_CLIENT_URLS: 'http://[::]:2379',
      ETCD_ADVERTISE_CLIENT_URLS: 'http://[fd00::1]:2379',
      ETCD_INITIAL_CLUSTER: 'etcd1=http://[fd00::1]:2380,etcd2=http://[fd00::2]:2380',
    });
    expect(url).toBe('etcd://[fd00::1]:2379,[fd00::2]:2379');
    expect(steps[0]).toContain('for host in fd00::1 fd00::2;');
  });

  test('the user of ssh is only in the commands', () => {
    const { files, url, steps } = forSystemd(['root@10.0.0.1', 'b.example']);
    expect(Object.keys(files)).toEqual(['etcd.service', '10.0.0.1.env', 'b.example.env']);
    expect(settingsOf(files['10.0.0.1.env'])).toMatchObject({
      ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
      ETCD_ADVERTISE_CLIENT_URLS: 'http://10.0.0.1:2379',
    });
    expect(url).toBe('etcd://10.0.0.1:2379,b.example:2379');
    expect(steps[0]).toBe(
      'for host in root@10.0.0.1 b.example; do ' +
        `ssh $host 'cat > /etc/etcd.env' < \${host#*@}.env; done`,
    );
  });

  test.each([['10.0.0.1:2379'], ['http://a'], ['a/b'], ['-a'], ['[fd00::1]'], ['a', 'root@a']])(
    '%s is refused',
    (...hosts) => {
      expect(() => forSystemd(hosts)).toThrow(
        expect.objectContaining({ code: 'invalid-argument' }),
      );
    },
  );
});

test('a server with a full database still gets the requests of its clients', async () => {
  const { files } = forKubernetes(3);
  const documents = await Promise.all(
    (files['etcd.yaml'] ?? '').split('\n---\n').map((text) => parseYaml(text, 'etcd.yaml')),
  );
  expect(documents.at(-1)?.value).toMatchObject({
    spec: {
      template: {
        spec: {
          securityContext: { runAsNonRoot: true },
          containers: [{ readinessProbe: { httpGet: { path: '/readyz' } } }],
        },
      },
    },
  });
});

test.each([
  [1, 1],
  [3, 1],
  [5, 2],
])('of %i servers, %i may be stopped for maintenance', (nodes, spare) => {
  expect(forKubernetes(nodes).files['etcd.yaml']).toContain(`maxUnavailable: ${spare}\n`);
});

test('containers and pods run the same version', () => {
  const imageIn = (text = '') => text.match(/image: (\S+)/)?.[1];
  const image = imageIn(forCompose(3).files['compose.yaml']);
  expect(image).toMatch(/^quay\.io\/coreos\/etcd:v3\.\d+\.\d+$/);
  expect(imageIn(forKubernetes(3).files['etcd.yaml'])).toBe(image);
});
