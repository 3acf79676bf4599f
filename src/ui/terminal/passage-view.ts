// The passages of scenarios and lessons as lines for a terminal. Prose is wrapped; commands never are.

import { terminalWidth, wrapWords } from '../../foundation/wrapping.ts';
import { openingOf, type Passage } from '../../timeline/passage.ts';
import { oneLine, type Palette } from './text.ts';

/** The maximum line width, because longer lines are hard to read. */
const widthMax = 79;

/** Returns a function that prints passages in turn, with empty lines between paragraphs. */
export function passagePrinter(
  write: (line: string) => void,
  palette: Palette,
): (passage: Passage) => void {
  let before: Passage['kind'] | null = null;
  return (passage) => {
    const isInList = before === 'step' && passage.kind === 'step';
    if (before !== null && !isInList) write('');
    before = passage.kind;
    for (const line of linesOf(passage, palette)) write(line);
  };
}

function linesOf(passage: Passage, { bold, dim, green, yellow }: Palette): readonly string[] {
  const { text } = passage;
  switch (passage.kind) {
    case 'title':
      return [...paragraph(text).map(bold), ...paragraph(passage.about)];
    case 'prose':
      return paragraph(text);
    case 'step':
      return [...paragraph(text, '  '), ...paragraph(passage.why, '      ').map(dim)];
    case 'question': {
      const choices = passage.choices.flatMap((choice, at) => paragraph(choice, `  ${at + 1}  `));
      return [...paragraph(text).map(bold), ...choices];
    }
    case 'answer':
      return paragraph(text, 'You say: ');
    case 'verdict':
      return [
        ...paragraph(`${openingOf(passage)} ${text}`).map(
          passage.isRight === false ? yellow : green,
        ),
        ...paragraph(passage.why),
        ...paragraph(passage.read, 'Read: ').map(dim),
      ];
    case 'task':
      return [
        ...[bold('Your task'), ...paragraph(text), ''],
        ...['These commands help:', ...passage.tools.map((tool) => `  ${oneLine(tool)}`)],
        ...['When you are done:', `  ${passage.check}`],
      ];
    case 'checked':
      return [
        ...paragraph(`${openingOf(passage)} ${text}`).map(passage.isSolved ? green : yellow),
        `  ${passage.command}`,
      ];
  }
}

/** Wraps a paragraph. `lead` goes before the first line, and the others are indented to match. */
function paragraph(text: string, lead = ''): readonly string[] {
  if (text === '') return [];
  const width = Math.min(widthMax, terminalWidth()) - lead.length;
  const lines = wrapWords(text.trim().split(/[ \n]/).map(oneLine), { width }).split('\n');
  return lines.map((line, at) => (at === 0 ? lead : ' '.repeat(lead.length)) + line);
}
