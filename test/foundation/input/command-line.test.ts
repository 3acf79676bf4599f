// Arguments whose bytes Node.js has replaced.

import { expect, onTestFinished, test, vi } from 'vitest';
import { expectUtf8Arguments } from '../../../src/foundation/input/command-line.ts';

const words = ['put', 'm\uFFFDller', ''];
const bytesWith = (key: string, encoding: BufferEncoding) => () =>
  Buffer.from(`node\0--title=a\0dsys\0put\0${key}\0\0`, encoding);

test('refuses bytes that are not UTF-8, but not a real U+FFFD', () => {
  expect(() => expectUtf8Arguments(words, bytesWith('müller', 'latin1'))).toThrow(
    'argument 2 is not UTF-8',
  );
  expect(() => expectUtf8Arguments(words, bytesWith('m\uFFFDller', 'utf8'))).not.toThrow();
});

test('refuses U+FFFD if the bytes are unknown', () => {
  expect(() => expectUtf8Arguments(words, () => null)).toThrow('argument 2 contains U+FFFD');
  expect(() => expectUtf8Arguments(['müller'], () => null)).not.toThrow();
});

test.each(['dsys', "'dsys'", '"dsys"', 'dsys put'])('distrusts the npm script %s', (script) => {
  vi.stubEnv('npm_lifecycle_script', script);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(() => expectUtf8Arguments(words)).toThrow('contains U+FFFD');
});
