// `node test/docs/tutorials.mjs TARBALL [PAGE…]`: follows the tutorials as they are printed, in an empty folder
// with the installed package, and never as root. Needs the npm registry, so `.ci/run tutorials` calls it.
//
// A command must fail if its comment says "fails", or if the page goes on to fix it. It must print the word
// after "prints" in its comment, and the output that the page shows.

import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const [, , tarball = '', ...wanted] = process.argv;
const nobody = 65534;

/** Each tutorial, and the heading at which its steps end. */
const tutorials = {
  'first-cluster': null,
  'how-it-works': null,
  'first-servers': null,
  'any-language': '## In CI',
  'your-database': '## Your own happy path',
};

/** Returns the commands, files, outputs and diffs of a page, in its order. */
function parseSteps(page) {
  const steps = [];
  for (const [, language, fenced, indented] of page.matchAll(
    /^```(\w+)\n([^`]*(?:`(?!``)[^`]*)*)```|^((?: {4}.*\n|\n(?= {4}))+)/gm,
  )) {
    if (fenced !== undefined) steps.push({ kind: language, text: fenced });
    const lines = indented?.replaceAll('\\\n', '').trim().split('\n    ') ?? [];
    for (const line of lines) {
      const [, command] = /^(?:\$ )?((?:dsys|npm|node|cd|echo) .*)/.exec(line) ?? [];
      if (command !== undefined) steps.push({ kind: 'command', text: command });
      else if (lines[0].startsWith('$ ')) steps.push({ kind: 'text', text: line });
    }
  }
  return steps;
}

/** Leaves out what differs between runs: times, counts, versions, paths, arrows, and which node does what. */
const normalize = (text) =>
  text
    .replaceAll(/[\d.]+ m?s\b|\d+\.\d+|#\d+|\d+ (runs|races|faults)|(?<=^PAGE).*|[│├┤┼─►◄●]/gm, '')
    .replaceAll(/(?<=version )\d+|(?<=(leader|follower) )[ \d]+ /g, '')
    .replaceAll(/node\d/g, 'node')
    .replaceAll(/ +/g, ' ');

const findMissing = (output, shown) =>
  normalize(shown)
    .split(/[\n…]/)
    .find((part) => !normalize(output).includes(part.trim()));

class Reader {
  #folder;
  #files = [];
  #last = { command: '', output: '' };

  constructor(folder) {
    fs.mkdirSync(folder, { recursive: true });
    this.#folder = folder;
  }

  command(command, mustFail = command.includes('# fails')) {
    console.log(`$ ${command}`);
    if (command.startsWith('cd ')) {
      this.#folder = join(this.#folder, command.slice('cd '.length));
      this.#files = fs.readdirSync(this.#folder);
      return;
    }
    const { status, stdout, stderr } = shell(command, this.#folder);
    this.#last = { command, output: stdout + stderr };
    assert.equal(status !== 0, mustFail, `it exits with ${status}:\n${this.#last.output}`);
    this.text(/# .*prints (\w+)/.exec(command)?.[1] ?? '');
  }

  /** If the comment says "later", the command is repeated until it prints this. */
  text(shown) {
    const { command } = this.#last;
    for (let tries = command.includes('later') ? 100 : 0; tries > 0; tries--)
      if (findMissing(this.#last.output, shown)) this.command(command);
    const missing = findMissing(this.#last.output, shown);
    assert(!missing, `the page shows "${missing}", but it prints:\n${this.#last.output}`);
  }

  js(text) {
    const [, name] = /^\/\/ (\S+)/.exec(text);
    this.#files.push(name);
    fs.writeFileSync(join(this.#folder, name), text);
  }

  sh(text) {
    assert.equal(this.#read(this.#findFile(text)), text);
  }

  diff(text, isLast) {
    const [before, after] = [/^\+.*\n/gm, /^-.*\n/gm].map((other) =>
      text.replaceAll(other, '').replaceAll(/^./gm, ''),
    );
    const name = this.#findFile(before);
    const fixed = this.#read(name).replace(before, () => after);
    fs.writeFileSync(join(this.#folder, name), fixed);
    if (isLast) this.command(this.#last.command);
  }

  #read(name) {
    return fs.readFileSync(join(this.#folder, name), 'utf8');
  }

  #findFile(text) {
    const name = this.#files.find((each) => this.#read(each).includes(text));
    assert(name, `none of ${this.#files} has these lines:\n${text}`);
    return name;
  }
}

function follow(name) {
  console.log(`\n-- ${name}, on Node.js ${process.version} as user ${process.getuid()}`);
  const page = fs.readFileSync(join(project, `node_modules/dsys/docs/guide/${name}.md`), 'utf8');
  const steps = parseSteps(tutorials[name] ? page.split(tutorials[name])[0] : page);
  assert(steps.length > 4, `${name} has only ${steps.length} steps`);
  const last = (wantedKind) => steps.findLast(({ kind }) => kind === wantedKind);
  const reader = new Reader(join(project, name));
  for (const step of steps)
    if (step.kind === 'diff') reader.diff(step.text, step === last('diff'));
    else if (step === last('command') && last('diff')) reader.command(step.text, true);
    else reader[step.kind](step.text);
}

const project = fs.mkdtempSync(join(tmpdir(), 'dsys-tutorials-'));
fs.copyFileSync(resolve(tarball), join(project, 'dsys.tgz'));
if (process.getuid() === 0) {
  fs.chownSync(project, nobody, nobody);
  process.setgroups([]);
  process.setgid(nobody);
  process.setuid(nobody);
}

const { DSYS_HOME: _, ...inherited } = process.env;
const PATH = `${project}/node_modules/.bin:${process.env.PATH}`;
const env = { ...inherited, PATH, HOME: project, TMPDIR: project };
const shell = (line, cwd) => spawnSync(line, { cwd, env, shell: true, encoding: 'utf8' });

try {
  new Reader(project).command('npm install --prefix . ./dsys.tgz');
  for (const name of wanted.length > 0 ? wanted : Object.keys(tutorials)) follow(name);
} finally {
  shell('dsys down --all', project);
  fs.rmSync(project, { recursive: true, force: true });
}
