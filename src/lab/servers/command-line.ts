// Commands in a configuration file. They are split into arguments at spaces outside of quotes, and no shell
// sees them.

import { basename } from 'node:path';
import type { YamlValue } from '../../foundation/home/yaml.ts';
import type { CommandLine } from '../../foundation/wire/server-facts.ts';
import { placeholdersIn } from './placeholders.ts';

const word = /(?:[^\s'"\\]|\\[\s\S]|'[^']*'|"(?:[^"\\]|\\[\s\S])*")+|\S/g;
const quoting = /\\([\s\S])|'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"/g;
const operator = /^(?:&&?|\|\|?|;|\d?>>?\S*|<)$/;
const shells = ['sh', 'bash', 'dash', 'zsh'];
const useShell = `write a script, or use a shell: sh -c 'mkdir "$DSYS_DIR/a" && …'`;

/** A text, or a list with one argument in each item. */
export function readCommand(found: YamlValue): CommandLine {
  const isList = Array.isArray(found.value);
  const command = isList ? found.items('a command').map(readArgument) : splitCommand(found);
  if (!command[0]) found.fail('the command is empty', 'name a program and its arguments');
  if (/^\w+=/.test(command[0]))
    found.fail(`${command[0]} is not a program`, 'set variables with `env`');
  assertNoShellText(found, command);
  return command;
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

/** YAML takes `{port}` without quotes for a mapping. */
export function readArgument(found: YamlValue): string {
  const { value } = found;
  const [name, ...more] = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  if (name !== undefined && more.length === 0 && found.at(name).value === null)
    found.fail(`{${name}} needs quotes here`, `write "{${name}}"`);
  if (value === undefined) found.text();
  return value === null ? '' : found.text();
}

function splitCommand(found: YamlValue): string[] {
  const words =
    readArgument(found)
      .replaceAll(/\\(?:\n| (?=-))/g, ' ')
      .match(word) ?? [];
  return words.map((each) => {
    if (/^['"\\]$/.test(each)) found.fail(`the command has an unmatched ${each}`, 'close it');
    if (operator.test(each))
      found.fail(`commands do not run in a shell, so ${each} does not work`, useShell);
    return each.replaceAll(
      quoting,
      (_, escaped?: string, single?: string, double = '') =>
        escaped ?? single ?? double.replaceAll(/\\(["\\])/g, '$1'),
    );
  });
}

/** A directory or a setting could contain anything that has a meaning for the shell. */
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
