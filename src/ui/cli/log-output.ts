// Prints log lines as text or JSON. It waits for a slow reader and passes long lines on in pieces, so its
// memory does not grow with the logs.

import type { Writable } from 'node:stream';
import type { FileLine } from '../../cluster/processes/tail.ts';

const batchLength = 64 << 10;

/** `json`: one value with the list `lines`. `json-lines`: one value for each line. */
const formats = { text: formatText, json: formatJsonList, 'json-lines': formatJsonLines };

export function printLines(
  lines: Iterable<FileLine>,
  format: keyof typeof formats,
  to: Writable,
): Promise<void> {
  return writePieces(formats[format](lines), to);
}

function* formatText(lines: Iterable<FileLine>): Iterable<string> {
  for (const { name, line, readPieces } of lines) {
    yield `${name}  `;
    yield* readPieces?.() ?? [line];
    yield '\n';
  }
}

function* formatJsonList(lines: Iterable<FileLine>): Iterable<string> {
  yield '{"schema":1,"lines":[';
  let opening = '{';
  for (const line of lines) {
    yield* formatJson(line, opening, '}');
    opening = ',{';
  }
  yield ']}\n';
}

function* formatJsonLines(lines: Iterable<FileLine>): Iterable<string> {
  for (const line of lines) yield* formatJson(line, '{"schema":1,', '}\n');
}

function* formatJson(found: FileLine, opening: string, closing: string): Iterable<string> {
  yield `${opening}"name":${JSON.stringify(found.name)},"line":"`;
  for (const piece of found.readPieces?.() ?? [found.line])
    yield JSON.stringify(piece).slice(1, -1);
  yield `"${closing}`;
}

async function writePieces(pieces: Iterable<string>, to: Writable): Promise<void> {
  // A write error, such as a closed pipe, only stops the loop here. The stream's error listener ends the
  // command.
  const write = (text: string) => new Promise((resolve) => to.write(text, resolve));
  let batch = '';
  for (const piece of pieces) {
    batch += piece;
    if (batch.length < batchLength) continue;
    if (await write(batch)) return;
    batch = '';
  }
  if (batch !== '') await write(batch);
}
