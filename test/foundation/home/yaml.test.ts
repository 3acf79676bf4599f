// Anchors and syntax errors in YAML files. Every file of dsys is read by `parseYaml`.

import { expect, test } from 'vitest';
import { parseYaml } from '../../../src/foundation/home/yaml.ts';

test.each([
  ['services:\n  app: &app\n    command: a\n    env: *app\n', 4],
  ['steps: &app\n  - repeat: 2\n    steps: *app\n', 3],
  ['a: &app\n  b: &inner\n    <<: *app\n', 3],
  ['&app { *app : 1 }', 1],
])('an anchor that contains itself is refused: %j', async (text, line) => {
  await expect(parseYaml(text, 'a.yaml')).rejects.toMatchObject({
    code: 'config-invalid',
    message: expect.stringContaining(`a.yaml, line ${line}: *app is used inside &app`),
  });
});

test('an alias means the latest anchor of its name', async () => {
  const { value } = await parseYaml('a: &x\n  b: &x 1\n  c: *x\n', 'a.yaml');
  expect(value).toEqual({ a: { b: 1, c: 1 } });
});

test('the hint for an id without quotes says to add them', async () => {
  await expect(parseYaml('accept:\n  - POST /pay: lost: audit\n', 'a.yaml')).rejects.toMatchObject({
    hint: expect.stringContaining('put quotes around'),
  });
});
