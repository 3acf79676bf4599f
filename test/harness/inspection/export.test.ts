// Files for production clusters of etcd.

import { describe, expect, test } from 'vitest';
import { parseYaml } from '../../../src/foundation/home/yaml.ts';
import { forCompose, forKubernetes, forSystemd } from '../../../src/harness/inspection/export.ts';

const plain = { directory: '.', tls: false };
const encrypted = { directory: 'my etcd', tls: true };

describe('systemd', () => {
  const settingsOf = (text = '') =>
    Object.fromEntries(
      text
        .trim()
        .split('\n')
        .filter((line) => !line.startsWith('#'))
        .map((line) => line.split(/=(.*)/s)),
    );

  test('IPv6 addresses have brackets in URLs, and only there', () => {
    const { files, url, steps } = forSystemd(['fd00::1', 'fd00::2'], plain);
    expect(Object.keys(files)).toEqual(['etcd.service', 'fd00::1.env', 'fd00::2.env']);
    expect(settingsOf(files['fd00::1.env'])).toMatchObject({
      ETCD_LISTEN_CLIENT_URLS: 'http://[fd00::1]:2379',
      ETCD_ADVERTISE_CLIENT_URLS: 'http://[fd00::1]:2379',
      ETCD_INITIAL_CLUSTER: 'etcd1=http://[fd00::1]:2380,etcd2=http://[fd00::2]:2380',
    });
    expect(url).toBe('etcd://[fd00::1]:2379,[fd00::2]:2379');
    expect(steps[0]).toContain('for host in fd00::1 fd00::2;');
  });

  test('the user of ssh is only in the commands', () => {
    const { files, url, steps } = forSystemd(['root@10.0.0.1', 'b.example'], plain);
    expect(Object.keys(files)).toEqual(['etcd.service', '10.0.0.1.env', 'b.example.env']);
    expect(settingsOf(files['10.0.0.1.env'])).toMatchObject({
      ETCD_LISTEN_CLIENT_URLS: 'http://10.0.0.1:2379',
      ETCD_LISTEN_PEER_URLS: 'http://10.0.0.1:2380',
      ETCD_ADVERTISE_CLIENT_URLS: 'http://10.0.0.1:2379',
    });
    expect(url).toBe('etcd://10.0.0.1:2379,b.example:2379');
    expect(steps[0]).toBe(
      'for host in root@10.0.0.1 b.example; do ' +
        `ssh $host 'cat > /etc/etcd.env' < \${host#*@}.env; done`,
    );
  });

  test('a host name, at which etcd cannot listen, gets a warning', () => {
    const { files, warnings } = forSystemd(['10.0.0.1', 'b.example'], encrypted);
    expect(settingsOf(files['b.example.env']).ETCD_LISTEN_CLIENT_URLS).toBe('https://0.0.0.0:2379');
    expect(warnings).toMatchObject([{ message: 'etcd listens on every interface of b.example' }]);
  });

  test.each([['10.0.0.1:2379'], ['http://a'], ['a/b'], ['-a'], ['[fd00::1]'], ['a', 'root@a']])(
    '%s is refused',
    (...hosts) => {
      expect(() => forSystemd(hosts, plain)).toThrow(
        expect.objectContaining({ code: 'invalid-argument' }),
      );
    },
  );
});

test('a server with a full database still gets the requests of its clients', async () => {
  const { files } = forKubernetes(3, plain);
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
  expect(forKubernetes(nodes, plain).files['etcd.yaml']).toContain(`maxUnavailable: ${spare}\n`);
});

test('containers and pods run the same version', () => {
  const imageIn = (text = '') => text.match(/image: (\S+)/)?.[1];
  const image = imageIn(forCompose(3, plain).files['compose.yaml']);
  expect(image).toMatch(/^quay\.io\/coreos\/etcd:v3\.\d+\.\d+$/);
  expect(imageIn(forKubernetes(3, plain).files['etcd.yaml'])).toBe(image);
});

test.each([
  ['compose', (options: typeof plain) => forCompose(3, options)],
  ['systemd', (options: typeof plain) => forSystemd(['10.0.0.1'], options)],
  ['kubernetes', (options: typeof plain) => forKubernetes(3, options)],
])('%s says that anyone can write, unless it has TLS', (_, exportWith) => {
  const open = exportWith(plain);
  expect(open.warnings).toMatchObject([{ message: expect.stringContaining('anyone') }]);
  for (const text of Object.values(open.files)) expect(text).toMatch(/^# Warning: anyone/);
  const { files, warnings, steps } = exportWith(encrypted);
  expect(warnings).toEqual([]);
  expect(Object.values(files).join()).not.toMatch(/anyone|\{\{|http:\/\/\S+:23(79|80)/);
  expect(steps[0]).toBe("sh 'my etcd/certificates.sh'");
});

test('pods with TLS get their certificates, and a probe that needs none', async () => {
  const last = forKubernetes(3, encrypted).files['etcd.yaml']?.split('\n---\n').at(-1) ?? '';
  const container = {
    command: expect.arrayContaining([
      '--key-file=/etc/etcd-tls/key.pem',
      '--listen-metrics-urls=http://0.0.0.0:2381',
    ]),
    readinessProbe: { httpGet: { port: 2381 } },
    volumeMounts: [{ name: 'data' }, { name: 'tls', mountPath: '/etc/etcd-tls' }],
  };
  const volumes = [{ name: 'tls', secret: { secretName: 'etcd-tls' } }];
  expect((await parseYaml(last, 'etcd.yaml')).value).toMatchObject({
    spec: { template: { spec: { containers: [container], volumes } } },
  });
});
