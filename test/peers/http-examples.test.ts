// The examples of docs/guide/http.md with curl, Go and Python, and the HTTP API on etcd.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { Lab } from '../commands/lab.ts';
import { clientOf } from '../commands/served.ts';
import { expectLinearizable } from '../ui/http-api/http-history.ts';

const page = readFileSync(new URL('../../docs/guide/http.md', import.meta.url), 'utf8');

function useCluster(engine: string) {
  const cluster = {} as { lab: Lab; client: ReturnType<typeof clientOf> };
  beforeAll(async () => {
    const lab = await Lab.open();
    const port = await randomBlock(1, { owner: lab.home });
    cluster.lab = lab;
    await lab.up('--engine', engine, '--http', `${port}`);
    cluster.client = clientOf(
      `http://127.0.0.1:${port}`,
      readFileSync(join(lab.home, 'lab.token'), 'utf8').trim(),
    );
  });
  afterAll(() => cluster.lab.close());
  return cluster;
}

const runners = { sh: ['sh', '-e'], go: ['go', 'run'], python: ['python3'] } as const;

async function runExample(
  { lab, client }: ReturnType<typeof useCluster>,
  language: keyof typeof runners,
) {
  const [program, ...args] = runners[language];
  const file = join(lab.home, `example.${language}`);
  writeFileSync(file, page.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '');
  const env = {
    DSYS_URL: client.url,
    DSYS_TOKEN: client.token,
    no_proxy: '*',
    GOCACHE: join(lab.home, 'go.cache'),
  };
  return (await execa(program, [...args, file], { env })).stdout;
}

describe('on dsys', () => {
  const cluster = useCluster('dsys');
  test.each([
    ['go', /^200 412 Ann$/],
    ['python', /^ordered by Ann\nfound after an hour: False$/],
    ['sh', /"code":"unavailable".*\nall has failed\nAlice\{/],
  ] as const)('the example in %s', async (language, expected) => {
    expect(await runExample(cluster, language)).toMatch(expected);
  });
});

describe('on etcd', () => {
  const cluster = useCluster('etcd');
  test('conditional writes, transactions, watches and locks', async () => {
    expect(await runExample(cluster, 'go')).toBe('200 412 Ann');
    expect(await runExample(cluster, 'python')).toMatch(/^ordered by Ann\n/);
  });
  test('a history under kills and splits', () =>
    expectLinearizable(cluster.lab, cluster.client, ['quorum']));
});
