// Tests how values that users type are parsed: misspelled names, and the configuration file.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { didYouMean, editDistance } from '../../../src/foundation/did-you-mean.ts';
import { parseConfig, settingNames } from '../../../src/foundation/home/settings.ts';
import { hasExternalData, readExternal } from '../../external-data.ts';
import { root } from '../../tidy/tree.ts';

describe('suggestions', () => {
  it('count inserted, deleted, replaced and swapped characters', () => {
    expect(editDistance('status', 'status')).toBe(0);
    expect(editDistance('statsu', 'status')).toBe(1);
    expect(editDistance('stats', 'status')).toBe(1);
    expect(editDistance('', 'get')).toBe(3);
  });

  it('contain the most similar word, if there is a similar one', () => {
    const commands = ['up', 'down', 'status', 'stop', 'start', 'get', 'put'];
    expect(didYouMean('statsu', commands)).toBe('status');
    expect(didYouMean('strat', commands)).toBe('start');
    expect(didYouMean('gte', commands)).toBe('get');
    expect(didYouMean('frobnicate', commands)).toBeNull();
  });

  it('know the terms of other tools', () => {
    const commands = ['get', 'put', 'del', 'rm', 'ls'];
    expect(['set', 'delete'].map((word) => didYouMean(word, commands))).toEqual(['put', 'del']);
    expect(didYouMean('constructor', commands)).toBeNull();
  });
});

describe('dsys.yaml', () => {
  const template = readFileSync(join(root, 'templates/dsys.yaml'), 'utf8');

  it('contains the settings of `dsys up`', async () => {
    const text =
      'name: lab\nnodes: 5\nreplication: 3\npartitions: 16\nbasePort: 9000\n' +
      'zones: [a, b]\ndeadNodeTimeout: 10m\n';
    expect(await parseConfig(text, 'dsys.yaml')).toEqual({
      name: 'lab',
      nodes: 5,
      replication: 3,
      partitions: 16,
      basePort: 9000,
      zones: ['a', 'b'],
      deadNodeTimeout: 600_000,
    });
    expect(await parseConfig('', 'dsys.yaml')).toEqual({});
  });

  it('is created by `dsys init` with an explanation of every setting', async () => {
    expect(await parseConfig(template, 'template')).toEqual({ name: 'lab', nodes: 3 });
    const all = template.replace(/^# (?=\w+: (\S+|\{.*\})$)/gm, '');
    expect(Object.keys(await parseConfig(all, 'template'))).toHaveLength(settingNames.length);
  });

  it.each(['4821e12', '1.10', '007', 'no', 'True', 'true', '90071992547409931'])(
    'takes a name like %s as it is typed',
    async (name) => {
      expect(await parseConfig(`name: ${name}\nnodes: 3`, 'f')).toEqual({ name, nodes: 3 });
      const conflicts = await parseConfig(`conflicts: { ${name}: siblings }`, 'f');
      expect(conflicts).toEqual({ conflicts: { [name]: 'siblings' } });
    },
  );

  it('can include settings by an anchor, and keep them under x-…', async () => {
    const text = 'x-small: &small\n  nodes: 3\n  partitions: 8\n<<: *small\npartitions: 4\n';
    expect(await parseConfig(text, 'f')).toEqual({ nodes: 3, partitions: 4 });
  });

  it.skipIf(!hasExternalData)('is read as expected in files of others', async () => {
    const read = (name: string) => parseConfig(readExternal('public', 'own', name), name);
    expect(await read('dsys-numbers.yaml')).toMatchObject({ name: '4821e12' });
    expect(await read('dsys-anchors.yaml')).toMatchObject({ name: 'lab', nodes: 3 });
  });

  it.each([
    ['node: 3', 'unknown setting "node"', 'did you mean nodes?'],
    [
      'nodes: many',
      'nodes: "many" is not a whole number from 1 to 30',
      'use a number in this range',
    ],
    ['nodes: 31', 'nodes: "31" is not a whole number', 'use a number in this range'],
    ['zones: [a, ""]', 'zones: "" is not a valid zone name', 'use up to 64 letters'],
    ['nodes: [3]', 'nodes must be text or a number', 'see dsys up --help'],
    ['leaders: all', 'leaders: "all" is not a valid choice', 'use together or spread'],
    ['basePort: 80', 'basePort: "80" is not a whole number', 'use a number in this range'],
    ['deadNodeTimeout: soon', '"soon" is not a valid duration', 'use a number with a unit'],
    ['zones: a,,b', 'zones: "" is not a valid zone name', 'use up to 64 letters'],
    ['- nodes', 'must contain settings', 'see dsys up --help'],
    ['a: b: c', 'invalid YAML', 'use lines such as `nodes: 3`'],
  ])('refuses %s', async (text, message, hint) => {
    await expect(parseConfig(text, 'f')).rejects.toMatchObject({
      code: 'config-invalid',
      message: expect.stringContaining(message),
      hint: expect.stringContaining(hint),
    });
  });
});
