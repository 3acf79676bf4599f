// `node --import dsys/register`: lets a test import TypeScript as its simulated programs do, with the same
// paths and decorators. It is a module of its own, so that `dsys/sim` leaves the loader of a test runner
// alone.

import { nodeModule } from '../modules/node-module.ts';
import { hostModule, toCommonJs } from './host-modules.ts';
import { load, resolve } from './import-hooks.ts';
import { locateAlias, locateTyped } from './projects.ts';

nodeModule.registerHooks({ resolve, load });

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
