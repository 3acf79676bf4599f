// What Node.js or a compiler can load, and the simulator cannot. Such a program is not wrong, so it is
// refused instead of failing with a SyntaxError or a missing module.

import { isAbsolute } from 'node:path';
import type { Guest } from '../../guest/guest.ts';
import { CompilerProblem } from '../typescript/compiler.ts';
import { projectOf } from '../typescript/projects.ts';
import { type Format, type Source, sourceOf } from './sources.ts';
import { moduleText } from './written-modules.ts';

const compileHint = 'compile the program, for example with tsc, and simulate the result';

/**
 * Compiles a module, or refuses it if it is not supported. `text` may have been transformed by a `require`
 * hook.
 */
export function usableSource(
  guest: Guest,
  path: string,
  text = moduleText(guest, path),
  format?: Format,
): Source {
  const source = sourceOrRefusal(guest, path, text, format);
  // The types are removed together with all namespaces, which does no harm unless one holds values.
  for (const name of source.namespaces)
    guest.decline(`the namespace ${name} in ${path}`, compileHint, (error) => {
      const isMissing = error instanceof ReferenceError || error instanceof SyntaxError;
      return isMissing && String(error).split(/\W/).includes(name);
    });
  if (source.evaluatesImport)
    guest.decline(
      `import() inside eval or Function in ${path}`,
      'import the module yourself; give TypeORM the classes of entities and migrations, not a glob',
      (error) => String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT_CALLBACK_MISSING'),
    );
  return source;
}

function sourceOrRefusal(guest: Guest, path: string, text: string, format?: Format): Source {
  try {
    return sourceOf(path, text, format);
  } catch (error) {
    throw error instanceof CompilerProblem ? guest.refuse(error.message, error.hint) : error;
  }
}

/** Returns the error for a module that was not found. */
export function explainMissing(
  guest: Guest,
  name: string,
  parent: string,
  error: unknown,
): unknown {
  if (name.startsWith('data:')) return guest.refuse('the import of a data: URL', compileHint);
  const isBare = !isAbsolute(name) && !/^(\.|file:)/.test(name);
  const project = isMissingModule(error) && isBare ? projectOf(parent) : undefined;
  // The name may be an alias. It may also be an optional package, so the program gets the usual error.
  if (project?.problem)
    guest.decline(
      `the import of ${name} with a tsconfig that cannot be read`,
      `fix ${project.path}: ${project.problem}`,
      (failure) => failure === error,
    );
  return error;
}

export function isMissingModule(error: unknown): boolean {
  return String(Object(error).code).endsWith('MODULE_NOT_FOUND');
}
