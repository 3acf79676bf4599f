// The hooks that `dsys/register` adds to `import`. They serve both interfaces of Node.js: `register` runs
// them in a thread of their own, where `next` returns a promise, and `registerHooks` is synchronous.

import type { LoadHook, ResolveHook } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { nodeModule } from '../modules/node-module.ts';
import { shareOutputIn } from './compiler.ts';
import { facadeOf, hostModule } from './host-modules.ts';
import { isTypeScript, locateAlias, locateTyped } from './projects.ts';

export const initialize = shareOutputIn;

export const resolve: ResolveHook = (name, context, next) => {
  if (nodeModule.isBuiltin(name) || !context.parentURL?.startsWith('file:'))
    return next(name, context);
  const parent = fileURLToPath(context.parentURL);
  const found = (path: string) => ({ url: pathToFileURL(path).href, shortCircuit: true });
  const typed = locateTyped(name, parent);
  if (typed !== undefined) return found(typed);
  const tryAlias = (error: unknown) => {
    const alias = locateAlias(name, parent);
    if (alias === undefined) throw error;
    return found(alias);
  };
  try {
    const result = next(name, context);
    return result instanceof Promise ? result.catch(tryAlias) : result;
  } catch (error) {
    return tryAlias(error);
  }
};

export const load: LoadHook = (url, context, next) => {
  const path = url.startsWith('file:') ? fileURLToPath(url) : '';
  if (!isTypeScript(path)) return next(url, context);
  const { text, isModule } = hostModule(path);
  return { format: 'module', source: isModule ? text : facadeOf(path), shortCircuit: true };
};
