// What `dsys doctor` advises when a native addon does not load.

import { expect, test } from 'vitest';
import { addonFix } from '../../../src/harness/inspection/doctor.ts';

test.each([
  ['linux', 'x64', '6.1.0', '/opt/dsys', /^install dsys again/],
  ['darwin', 'arm64', '22.6.0', '/opt/dsys', /macOS 14 or newer/],
  ['darwin', 'x64', '23.6.0', '/opt/dsys', /macOS 15 or newer/],
  ['darwin', 'arm64', '23.0.0', '/opt/my dsys', /xattr -dr com.apple.quarantine '\/opt\/my dsys'/],
  ['darwin', 'x64', '25.0.0', '/app/node_modules/dsys', /quarantine '\/app\/node_modules'/],
])('on %s %s %s in %s', (platform, arch, release, root, fix) => {
  expect(addonFix({ platform, arch, release }, root)).toMatch(fix);
});
