// `node --import dsys/register`: lets a test import TypeScript as its simulated programs do, with the same
// paths and decorators. It is a module of its own, so that `dsys/sim` leaves the loader of a test runner
// alone.

import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../../foundation/package.ts';
import { TemporaryDirectory } from '../../../foundation/temporary-directory.ts';
import { nodeModule } from '../modules/node-module.ts';
import { shareOutputIn } from './compiler.ts';
import { hostModule, toCommonJs } from './host-modules.ts';
import { load, resolve } from './import-hooks.ts';
import { locateAlias, locateTyped } from './projects.ts';

// Node.js 26 deprecates `register`. Some earlier versions have `registerHooks`, but with CommonJS bugs.
if (Number.parseInt(process.versions.node, 10) >= 26) nodeModule.registerHooks({ resolve, load });
else {
  const folder = new TemporaryDirectory(join(tmpdir(), 'dsys-register-')).path;
  shareOutputIn(folder);
  const hooks = join(packageRoot(), 'dist/lib/simulation/runtime/typescript/import-hooks.js');
  nodeModule.register(pathToFileURL(hooks), { data: folder });
}

for (const extension of ['.ts', '.cts', '.mts', '.tsx'])
  nodeModule._extensions[extension] = (module, path) => {
    const { text, isModule } = hostModule(path);
    module._compile(isModule ? toCommonJs(text) : text, path, 'commonjs');
  };

const resolveFilename = nodeModule._resolveFilename.bind(nodeModule);
nodeModule._resolveFilename = (name, parent, ...rest) => {
  const from: string = Object(parent).filename ?? '';
  if (from === '' || nodeModule.isBuiltin(name)) return resolveFilename(name, parent, ...rest);
  try {
    return locateTyped(name, from) ?? resolveFilename(name, parent, ...rest);
  } catch (error) {
    const alias = locateAlias(name, from);
    if (alias === undefined) throw error;
    return alias;
  }
};
