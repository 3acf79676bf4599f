// Modules that are JSON files. Each start of a program needs its own copy, and packages such as mime-db have
// large ones. V8 copies an object literal several times as fast as it parses JSON, so a real file is
// compiled to a function that returns its content.

import { writtenFile } from '../../files/disk.ts';
import type { Guest } from '../../guest/guest.ts';
import { remembered } from './remembered.ts';
import { compile, textOf } from './sources.ts';
import { moduleText } from './written-modules.ts';

export function loadJson(guest: Guest, path: string): unknown {
  const create = writtenFile(guest, path) === undefined ? compileJson(path) : null;
  return create === null ? parseJson(moduleText(guest, path), path) : create();
}

/** Returns null if the file is no valid JSON, or would mean something else in JavaScript. */
const compileJson = remembered((path: string) => {
  const text = textOf(path);
  try {
    // In a literal, this key sets the prototype. The file may spell it with escapes.
    if (JSON.stringify(JSON.parse(text)).includes('"__proto__"')) return null;
    return compile('function () { return (', `${text})`, path, path);
  } catch {
    return null;
  }
});

function parseJson(text: string, path: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) error.message = `${path}: ${error.message}`;
    throw error;
  }
}
