// Tests that the help fits a terminal, and says what each command takes. Requires a build.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import {
  allCommandsHelp,
  commandHelp,
  firstScreen,
  mainCommandsHelp,
} from '../../src/ui/cli/help.ts';
import { readManifest, visibleFlags } from '../../src/ui/terminal/manifest.ts';

const manifest = readManifest();
const helpOf = (name: string) =>
  commandHelp(manifest.commands.find(({ id }) => id === name) ?? expect.unreachable());
/** The path of the manual depends on where dsys is installed. */
const tooWide = (text: string) =>
  text.split('\n').filter((line) => line.length > 80 && !line.startsWith('The manual: '));
const wordsOf = (text: string) => text.split(/\s+/).filter(Boolean);

it('the first screen fits 24 lines of 80 columns, with a prompt before and after it', () => {
  expect(firstScreen.trimEnd().split('\n').length).toBeLessThanOrEqual(22);
  expect(tooWide(firstScreen)).toEqual([]);
});

describe('the first 24 lines', () => {
  const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
  const job = /^main_job\(\) \{$.*?^\}$/ms.exec(read('.ci/stages.sh'))?.[0] ?? '';
  const tested = job.match(/(?<=^ {2}step ').*?(?=')/gm) ?? [];

  it.each([
    ['README.md', read('README.md'), []],
    ['dsys', firstScreen, ['up --nodes 3']],
    ['dsys --help', mainCommandsHelp(manifest), ['up --nodes 3']],
  ])('of %s say what the cluster is, and show the commands that CI runs', (_, text, start) => {
    const screen = text.split('\n').slice(0, 24).join('\n');
    expect(tooWide(screen)).toEqual([]);
    for (const word of ['ZeroMQ', 'Raft', 'PBFT', 'consistent-hash', 'replicated', 'quorum'])
      expect(screen).toContain(word);
    const shown: string[] = screen.match(/(?<=^ +dsys ).*?(?= {2}| #)/gm) ?? [];
    expect(shown.slice(0, shown.indexOf('down') + 1)).toEqual([...start, ...tested]);
    expect(tested).toEqual(expect.arrayContaining(['status', 'join', 'leave node1']));
  });

  it('of README.md start the cluster as CI does', () => {
    const start = /^first_commands\(\) \($(.*?)^ {2}main_job/ms.exec(read('.ci/stages.sh'))?.[1];
    const shown = read('README.md').match(/(?<=^ {4})\S.*?(?= +#)/gm) ?? [];
    expect(shown.slice(0, 2)).toEqual(start?.trim().split(/\n +/));
  });
});

describe('the list of the main commands', () => {
  const text = mainCommandsHelp(manifest);

  it('fits 45 lines of 80 columns', () => {
    expect(text.trimEnd().split('\n').length).toBeLessThanOrEqual(45);
    expect(tooWide(text)).toEqual([]);
  });

  it('has a section for each use, and says how to list the other commands', () => {
    const [, ...sections] = text.split('\n\n').map((section) => section.split('\n')[0]);
    expect(sections).toEqual([
      'Run a cluster',
      'Explore and learn',
      'Test real processes',
      'Simulate your code',
      expect.stringContaining('dsys --help --all'),
    ]);
  });

  it.each(['del', 'copy', 'redis', 'serve'])('has %s', (name) => {
    expect(text).toMatch(new RegExp(`^ {2}(\\w+, )?${name}\\b`, 'm'));
  });

  it('names --requests, and ends with the path of the manual', () => {
    expect(text).toContain('  run --requests ');
    const [, path = ''] = /^The manual: (.*)\n$/m.exec(text) ?? [];
    expect(readFileSync(path, 'utf8')).toMatch(/^# The dsys manual/);
  });

  it('names only flags that exist', () => {
    const modes = [...text.matchAll(/^ {2}(\w+) --(\S+)/gm)];
    expect(modes).not.toEqual([]);
    for (const [, name = '', flag] of modes) expect(helpOf(name)).toContain(`  --${flag} `);
  });

  it('leaves out sim, which tests dsys itself and is easily mistaken for dsys/sim', () => {
    expect(text).not.toMatch(/^ {2}sim /m);
  });
});

describe('the list of all commands', () => {
  const text = allCommandsHelp(manifest);
  const namesUnder = (heading: string) =>
    text
      .split('\n\n')
      .find((section) => section.startsWith(`${heading}\n`))
      ?.match(/(?<=^ {2})\S+/gm);

  it('has one line for each command', () => {
    const names = manifest.commands.map(({ id }) => id);
    const lines = text.split('\n').filter((line) => line.startsWith(' '));
    expect(lines.map((line) => wordsOf(line)[0]).sort()).toEqual(names);
    expect(tooWide(text)).toEqual([]);
  });

  it('says whose code a command tests', () => {
    expect(namesUnder('Test your code')).toEqual(['advance', 'record', 'run', 'serve', 'test']);
    expect(namesUnder('Test the built-in store')).toEqual(['bench', 'play', 'sim', 'workload']);
  });
});

describe('the help of a command', () => {
  it('fits 80 columns, and has every word and every option in one piece', () => {
    for (const command of manifest.commands) {
      const text = commandHelp(command);
      expect(tooWide(text), command.id).toEqual([]);
      const fields = [...Object.values(command.args), ...visibleFlags(command)];
      const texts = [command, ...fields].map(({ description = '' }) => description);
      const options = fields.flatMap((field) => field.options ?? []);
      const missing = [...texts.flatMap(wordsOf), ...options].filter(
        (word) => !text.includes(word),
      );
      expect(missing, command.id).toEqual([]);
    }
  });

  it('has only the arguments and the required flags in its usage', () => {
    expect(helpOf('sim')).toContain('USAGE\n  $ dsys sim [FLAGS]\n');
    expect(helpOf('put')).toContain('  $ dsys put KEY [VALUE] [FLAGS]\n');
    expect(helpOf('drop')).toContain('  $ dsys drop LINK... --kind KIND [FLAGS]\n');
  });

  it('groups the flags of run by their purpose, and keeps the paragraphs of its description', () => {
    const sections = helpOf('run').split('\n\n');
    const headingOf = (flag: string) =>
      sections.find((section) => section.includes(`\n  ${flag} `))?.split('\n')[0];
    expect(['--recipe', '--accept', '--settle', '--faults', '--json'].map(headingOf)).toEqual([
      'FLAGS',
      'HAPPY PATH FLAGS',
      'TIME AND REPORT FLAGS',
      'WORKLOAD AND FAULT FLAGS',
      'GLOBAL FLAGS',
    ]);
    expect(sections).toContainEqual(expect.stringMatching(/^ {2}With --requests, /));
  });

  it('continues a long example with a backslash', () => {
    expect(helpOf('test')).toMatch(/--time-limit 20 \\\n +--rate 10\n/);
  });

  it('lists the values of a flag as alternatives', () => {
    for (const name of ['put', 'bench']) expect(helpOf(name)).toContain('one, quorum or all');
  });
});
