// The hooks that `dsys/register` adds to `import`.

import type { LoadHookSync, ResolveHookSync } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { nodeModule } from '../modules/node-module.ts';
import { facadeOf, hostModule } from './host-modules.ts';
import { isTypeScript, locateAlias, locateTyped } from './projects.ts';

export const resolve: ResolveHookSync = (name, context, next) => {
  if (nodeModule.isBuiltin(name) || !context.parentURL?.startsWith('file:'))
    return next(name, context);
  const parent = fileURLToPath(context.parentURL);
  const found = (path: string) => ({ url: pathToFileURL(path).href, shortCircuit: true });
  const typed = locateTyped(name, parent);
  if (typed !== undefined) return found(typed);
  try {
    return next(name, context);
  } catch (error) {
    const alias = locateAlias(name, parent);
    if (alias === undefined) throw error;
    return found(alias);
  }
};

export const load: LoadHookSync = (url, context, next) => {
  const path = url.startsWith('file:') ? fileURLToPath(url) : '';
  if (!isTypeScript(path)) return next(url, context);
  const { text, isModule } = hostModule(path);
  return { format: 'module', source: isModule ? text : facadeOf(path), shortCircuit: true };
};
