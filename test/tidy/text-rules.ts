// Rules for names of files and for comments.

import { isSourceCode } from './layers.ts';
import { type Comment, lineAt, type Rule, type Violation } from './source.ts';

/** A file name should not repeat the folder: `raft/log.ts`. */
export const fileNames: Rule = (tree) =>
  [...tree.keys()].flatMap((path) => {
    const parts = path.split('/');
    const file = parts.at(-1) ?? '';
    const folder = parts.at(-2) ?? '';
    const violation = (message: string): Violation[] => [
      { file: path, line: 1, rule: 'file-name', message },
    ];
    if (parts.some((part) => !/^\.?[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9-]+)*$/.test(part)))
      return violation('use kebab-case: only a-z, 0-9 and -');
    if (path.startsWith('src/') && file.startsWith(`${folder}-`))
      return violation(`remove "${folder}-": it repeats the folder`);
    return [];
  });

const isDirective = (text: string): boolean => text.startsWith('#!');

export const opensWithComment: Rule = (tree) =>
  [...tree.values()].flatMap((file) => {
    const first = file.lines.find((line) => line.trim() !== '' && !isDirective(line)) ?? '';
    if (/^(\/\/|\/\*)/.test(first) && first.replace(/\W/g, '').length >= 12) return [];
    return [
      {
        file: file.path,
        line: 1,
        rule: 'opening',
        message: 'start with a comment of 1 to 6 lines that says what the file is for',
      },
    ];
  });

const eachComment =
  (rule: string, check: (text: string, comment: Comment) => string | null): Rule =>
  (tree) =>
    [...tree.values()].flatMap((file) =>
      file.comments.flatMap((comment) => {
        const message = check(comment.value, comment);
        return message === null
          ? []
          : [{ file: file.path, line: lineAt(file.text, comment.start), rule, message }];
      }),
    );

// The brackets prevent this file from matching itself.
const leftOpen = /\b(TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b/;
const silenced = /(biome-[i]gnore|@ts-[i]gnore|@ts-[e]xpect-error|@ts-[n]ocheck|eslint-[d]isable)/;

export const nothingLeftOpen = eachComment('left-open', (text) => {
  if (leftOpen.test(text)) return 'finish it now, or open an issue';
  return silenced.test(text) ? 'fix the problem instead of suppressing the warning' : null;
});

/** A comment that looks like a statement is probably unused code. */
export const noCommentedCode = eachComment('commented-code', (text, comment) =>
  comment.type === 'Line' &&
  /^\s*(const|let|import|return|if|for|await|export)\b.*[;{]\s*$/.test(text)
    ? 'delete the unused code; it remains in the git history'
    : null,
);

const namedFile = /(?:\.?[\w-]+\/)*[\w-]+\.tsx?\b/g;

/** After a file was moved or merged, comments may still send readers to its old name. */
export const namedFilesExist: Rule = (tree) => {
  const paths = [...tree.keys()].map((path) => `/${path}`);
  return [...tree.values()].flatMap((file) =>
    file.comments.flatMap(({ value, start }) =>
      (value.match(namedFile) ?? [])
        .filter((name) => !/^(test|config|d)\.ts$/.test(name))
        .filter((name) => !paths.some((path) => path.endsWith(`/${name}`)))
        .map((name) => ({
          file: file.path,
          line: lineAt(file.text, start),
          rule: 'named-file',
          message: `there is no ${name}: name the file that has this today`,
        })),
    ),
  );
};

/** The repository must not contain paths of a particular machine. */
export const noMachinePaths: Rule = (tree) =>
  [...tree.values()]
    .filter((file) => isSourceCode(file.path))
    .flatMap((file) =>
      file.lines.flatMap((text, index) =>
        /['"`](\/work\/|\/home\/|\/Users\/|\/root\/)/.test(text)
          ? [
              {
                file: file.path,
                line: index + 1,
                rule: 'machine-path',
                message: 'use an option or DSYS_HOME for the path',
              },
            ]
          : [],
      ),
    );
