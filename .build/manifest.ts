// Build step: writes .oclif.manifest.json, which describes all commands, and makes the files in bin/
// executable.

import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../src/foundation/package.ts';
import { importConfig, settings } from '../src/ui/cli/command.ts';

const root = packageRoot();
settings.enableAutoTranspile = false;
const { Plugin } = await importConfig();
const plugin = new Plugin({
  root,
  isRoot: true,
  ignoreManifest: true,
  errorOnManifestCreate: true,
});
await plugin.load();
const manifest = `${JSON.stringify(plugin.manifest, null, 2)}\n`;
writeFileSync(join(root, '.oclif.manifest.json'), manifest);
for (const entry of ['dsys.js', 'node.cjs']) chmodSync(join(root, 'bin', entry), 0o755);
