// Asks the inspector about the scripts of this process. Only it knows them all, whether Node.js, a test
// runner or the simulator has loaded them. That is slow, so it is done only for a failure.

import type { Debugger, Session } from 'node:inspector';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { runInThisContext } from 'node:vm';

/** Returns the path or other name of each script, by its id. */
export function listScripts(): ReadonlyMap<string, string> {
  const scripts = new Map<string, string>();
  withSession((session) => {
    session.on('Debugger.scriptParsed', ({ params }) => {
      // The prefix comes from code-coverage.ts.
      const url = params.url.replace(/^dsys:/, '');
      scripts.set(params.scriptId, url.startsWith('file://') ? fileURLToPath(url) : url);
    });
    session.post('Debugger.enable');
  });
  return scripts;
}

/** Returns a stack frame for the place where a function is defined. A bound function has none. */
export function findDefinition(definition: object): string | null {
  // The inspector does not see the globals of jest's sandbox.
  const globals = runInThisContext('globalThis');
  let location: Debugger.Location | undefined;
  globals.dsysInspected = definition;
  withSession((session) =>
    session.post('Runtime.evaluate', { expression: 'dsysInspected' }, (_, { result }) =>
      session.post('Runtime.getProperties', { objectId: String(result.objectId) }, (_, found) => {
        location = found.internalProperties?.find(({ name }) => name === '[[FunctionLocation]]')
          ?.value?.value;
      }),
    ),
  );
  delete globals.dsysInspected;
  if (location === undefined) return null;
  // Test runners apply their source maps to stack traces, so create one at that place.
  const stack: string = runInThisContext('new Error().stack', {
    filename: listScripts().get(location.scriptId) ?? '',
    lineOffset: location.lineNumber,
    columnOffset: location.columnNumber ?? 0,
  });
  return stack.split('\n')[1] ?? null;
}

/** A session of this thread responds synchronously. */
function withSession(work: (session: Session) => void): void {
  const inspector: typeof import('node:inspector') = createRequire(import.meta.url)(
    'node:inspector',
  );
  const session = new inspector.Session();
  session.connect();
  work(session);
  session.disconnect();
}
