// Commands in a configuration file. They are split into arguments at spaces outside of quotes, and no shell
// sees them. A text over several lines must be one command, because only a shell could run more.

import { basename } from 'node:path';
import { shells } from '../../cluster/processes/line-ends.ts';
import { placeholdersIn } from '../../cluster/services/placeholders.ts';
import { usageError } from '../../foundation/errors.ts';
import type { YamlValue } from '../../foundation/home/yaml.ts';
import type { CommandLine } from '../../foundation/wire/server-facts.ts';

const word = /(?:[^\s'"\\]|\\[\s\S]|'[^']*'|"(?:[^"\\]|\\[\s\S])*")+|\S|\n/g;
const commentOrWord = new RegExp(`#.*|${word.source}`, 'g');
/**
 * Matches the line breaks that YAML keeps in a folded block: those around lines that are indented further.
 */
const unfoldedBreak = /\\?(?<!\n)\n(?=[ \t])|(?<=^[ \t].*)\\?\n(?=.)/gm;
const quoting = /\\([\s\S])|'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"/g;
const operator = /^(?:&&?|\|\|?|;|\d?>>?\S*|<)$/;
/** Matches a word that begins or ends with an escaped blank, which is left of an intended continuation. */
const blankAfterBackslash = /^\\[ \t]|[ \t]$/;
const useShell = `write a script, or use a shell: sh -c 'mkdir "$DSYS_DIR/a" && …'`;

/** Reads a command, given as one string or as a list of arguments. */
export function readCommand(found: YamlValue): CommandLine {
  const isList = Array.isArray(found.value);
  const command = isList ? found.items('a command').map(readArgument) : splitCommand(found);
  if (!command[0]) found.fail('the command is empty', 'name a program and its arguments');
  if (/^\w+=/.test(command[0]))
    found.fail(`${command[0]} is not a program`, 'set variables with `env`');
  assertNoShellText(found, command);
  return command;
}

/** Reads the command of a flag. The user types it in a shell, and so expects one to run it. */
export function parseCommandFlag(flag: string, text: string): CommandLine {
  if (text.trim() === '') throw usageError(`${flag} is empty`, 'give it a command');
  // The name of a directory may contain shell syntax.
  return ['sh', '-c', text.replaceAll(/(?<!\$)\{dir\}/g, () => '"$DSYS_DIR"')];
}

/** The first word of a command, or of its script. */
export function nameOfCommand([program = '', option, script = '']: CommandLine): string {
  return program === 'sh' && option === '-c' ? String(script.trim().split(/\s/)[0]) : program;
}

/** One command, or a list of commands. */
export function readSteps(found: YamlValue | null): readonly CommandLine[] {
  return (found?.oneOrMore() ?? []).map((step) => {
    if (typeof step.value === 'string' && /^(-|\{[^}]*\}$)/.test(step.value))
      step.fail(
        `${step.value} is not a command`,
        'each item of this list is one step; write a step as a text, or as a list of its own',
      );
    return readCommand(step);
  });
}

/** Reads one argument, with a helpful error for an unquoted `{port}`, which YAML parses as a mapping. */
export function readArgument(found: YamlValue): string {
  const { value } = found;
  const [name, ...more] = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  if (name !== undefined && more.length === 0 && found.at(name).value === null)
    found.fail(`{${name}} needs quotes here`, `write "{${name}}"`);
  if (value === undefined) found.text();
  return value === null ? '' : found.text();
}

function splitCommand(found: YamlValue): string[] {
  const [first = [], ...others] = splitLines(found);
  // Look for a second command, which is an error. A line that begins with a dash is not one: it holds more
  // flags of the first command.
  const second = others.find(([name]) => !name?.startsWith('-'));
  if (second !== undefined)
    found.fail(
      `a second command begins with ${second[0]}, but commands do not run in a shell`,
      'end a line with \\ to continue it; give each step of init or setup its own list item; ' +
        "or run several commands with sh -ec '…'",
    );
  return [...first, ...others.flat()].map((each) => {
    if (/^['"\\]$/.test(each)) found.fail(`the command has an unmatched ${each}`, 'close it');
    if (blankAfterBackslash.test(each)) refuseBlank(found);
    if (operator.test(each))
      found.fail(`commands do not run in a shell, so ${each} does not work`, useShell);
    return each.replaceAll(
      quoting,
      (_, escaped?: string, single?: string, double = '') =>
        escaped ?? single ?? double.replaceAll(/\\(["\\])/g, '$1'),
    );
  });
}

function refuseBlank(found: YamlValue): never {
  // Only a literal block keeps the lines of the file. It begins below its key.
  const lines = found.isFolded ? [] : found.text().split('\n');
  const below = lines.length > 1 ? lines.findIndex((line) => /\\[ \t]+$/.test(line)) + 1 : 0;
  return found.fail(
    'a backslash is followed by a space, so it does not continue the line',
    below > 0
      ? 'remove the space after it'
      : 'remove the backslash, because YAML already joins these lines; to pass a space, use quotes',
    found.line + below,
  );
}

/** Returns the words of each line that has some. As in a shell, quotes and `\` continue a line. */
function splitLines(found: YamlValue): string[][] {
  const text = readArgument(found);
  const hasComments = text.includes('\n') && !found.isFolded;
  const folded = found.isFolded ? text.replaceAll(unfoldedBreak, ' ') : text;
  // Join lines that end with a backslash. In a folded YAML block, the line break has already become a space,
  // so a backslash followed by a space and a dash counts too.
  const joined = folded.replaceAll(
    /(?<!\\)((?:\\\\)*)\\(?:[\n ](-)|\n)/g,
    (_, backslashes, dash) => (dash === undefined ? backslashes : `${backslashes} -`),
  );
  const lines: string[][] = [[]];
  for (const each of joined.match(hasComments ? commentOrWord : word) ?? []) {
    if (each === '\n') lines.push([]);
    else if (!hasComments || !each.startsWith('#')) lines.at(-1)?.push(each);
  }
  return lines.filter((words) => words.length > 0);
}

/**
 * Rejects directory and setting placeholders in a shell script, because their values could contain shell
 * syntax.
 */
function assertNoShellText(
  found: YamlValue,
  [program = '', option = '', script = '']: CommandLine,
) {
  if (!shells.includes(basename(program)) || !/^-[a-z]*c$/.test(option)) return;
  const name = placeholdersIn(script).find((each) => /(^|\.)dir$|^settings\./.test(each));
  if (name === undefined) return;
  const variable = `DSYS_${name.toUpperCase().replaceAll(/[.-]/g, '_')}`;
  found.fail(`{${name}} would become part of a shell script`, `use "$${variable}" instead`);
}
