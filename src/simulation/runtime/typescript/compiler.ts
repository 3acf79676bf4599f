// Runs the `tsc` of the user's project, and returns its output without writing into the project.
//
// It compiles the whole project, because the metadata of a decorator, a const enum and the removal of an
// import all depend on what a name means in another file. It uses the command line, because TypeScript 7 is
// a native program that does not have the API of earlier versions.

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { TemporaryDirectory } from '../../../foundation/temporary-directory.ts';
import { nodeModule, realProcess } from '../modules/node-module.ts';
import { remembered } from '../modules/remembered.ts';
import type { Project } from './projects.ts';

/** A file needs the project's compiler, and that has not produced it. */
export class CompilerProblem extends Error {
  readonly hint: string;

  constructor(what: string, hint: string) {
    super(what);
    this.hint = hint;
  }
}

export interface Compiler {
  readonly script: string;
  readonly version: string;
}

export interface Emitted {
  readonly text: string;
  readonly map: string;
}

interface Output {
  /** By the path that the JavaScript would have next to its source. */
  readonly files: Readonly<Record<string, Emitted>>;
  readonly messages: string;
}

/** Returns the `typescript` package that resolves from a directory. */
export const compilerIn = remembered((directory: string): Compiler | undefined => {
  const manifest = nodeModule
    ._nodeModulePaths(directory)
    .map((folder) => join(folder, 'typescript/package.json'))
    .find((path) => existsSync(path));
  if (manifest === undefined) return undefined;
  const { bin, version } = JSON.parse(readFileSync(manifest, 'utf8'));
  return bin?.tsc ? { script: join(dirname(manifest), bin.tsc), version } : undefined;
});

/** The outputs so far, by tsconfig. Each is the project, or a file outside it with all that it imports. */
const outputs = new Map<string, Output[]>();

export function emit(path: string, project: Project, compiler: Compiler): Emitted {
  const name = outputName(path);
  const known = outputs.get(project.path) ?? [];
  outputs.set(project.path, known);
  const earlier = known.find(({ files }) => name in files)?.files[name];
  if (earlier !== undefined) return earlier;
  const output = compile(project, compiler, project.includes(path) ? null : path);
  known.push(output);
  const emitted = output.files[name];
  if (emitted !== undefined) return emitted;
  throw new CompilerProblem(
    `${path}, for which TypeScript ${compiler.version} has no output,`,
    `check it with \`tsc -p ${project.path}\`; with the options of dsys, that says: ${output.messages}`,
  );
}

function outputName(source: string): string {
  return source.replace(/tsx?$/, 'js');
}

/** Compiles the project, or else `outsider`, a file that the project does not include. */
function compile(project: Project, compiler: Compiler, outsider: string | null): Output {
  const folder = new TemporaryDirectory(join(tmpdir(), 'dsys-tsc-'));
  try {
    const outDir = join(folder.path, 'out');
    const config = outsider === null ? project.path : writeConfig(folder.path, project, outsider);
    const flags = Object.entries({ project: config, outDir, ...overrides(project, compiler) });
    const args = [compiler.script, ...flags.flatMap(([name, value]) => [`--${name}`, `${value}`])];
    // NODE_OPTIONS could load a debugger or a loader, such as that of dsys, into the compiler.
    const env = { ...realProcess.env, NODE_OPTIONS: '' };
    const result = spawnSync(realProcess.execPath, args, {
      env,
      encoding: 'utf8',
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    const said = String(result.error ?? result.stdout + result.stderr).trim();
    // The compiler emits its best guess for a file with a syntax error, so such output is discarded.
    const broken = new Set(
      said.match(syntaxErrors)?.map((file) => outputName(join(realProcess.cwd(), file))),
    );
    // A compiler that was killed may have left half of a file.
    const written = result.status === null ? [] : readOutput(outDir);
    const files = written.filter(([name]) => !broken.has(name));
    return { files: Object.fromEntries(files), messages: said.split('\n', 5).join('\n') };
  } finally {
    void folder.remove();
  }
}

/** Matches the file in the parser's errors, such as "',' expected" and "Unterminated string literal". */
const syntaxErrors =
  /^.+(?=\(\d+,\d+\): error TS1\d{3}: (?:.* expected\.$|Unterminated|Invalid char))/gm;

/** The options that differ from the tsconfig. Type errors do not stop the output. */
function overrides({ options }: Project, { version }: Compiler): object {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const isAtLeast = (wantedMajor: number, wantedMinor: number): boolean =>
    major > wantedMajor || (major === wantedMajor && minor >= wantedMinor);
  return {
    rootDir: '/',
    pretty: false,
    noEmit: false,
    noEmitOnError: false,
    sourceMap: true,
    inlineSourceMap: false,
    emitBOM: false,
    composite: false,
    incremental: false,
    tsBuildInfoFile: null,
    declaration: false,
    declarationDir: null,
    declarationMap: false,
    emitDeclarationOnly: false,
    ...(isAtLeast(5, 6) && { noCheck: true }),
    ...(options.jsx !== 'react' && isAtLeast(4, 1) && { jsx: 'react-jsx' }),
    // This target would keep syntax that Node.js does not have, such as standard decorators.
    ...(options.target?.toLowerCase() === 'esnext' && isAtLeast(4, 6) && { target: 'es2022' }),
    // The other files of such a project only lose their types, so all must keep their imports and exports.
    ...(!options.experimentalDecorators && {
      module: isAtLeast(5, 4) ? 'preserve' : 'esnext',
      moduleResolution: isAtLeast(5, 0) ? 'bundler' : 'node',
      preserveConstEnums: true,
    }),
  };
}

/** Writes a tsconfig for one file. What depends on the place of a tsconfig is taken from the project's. */
function writeConfig(folder: string, project: Project, file: string): string {
  const directory = dirname(project.path);
  const typeRoots = nodeModule._nodeModulePaths(directory).map((each) => join(each, '@types'));
  const compilerOptions = project.options.typeRoots ? {} : { typeRoots };
  const include = [join(directory, '**/*.d.ts')];
  const exclude = [join(directory, project.options.outDir ?? 'node_modules')];
  const config = { extends: project.path, compilerOptions, files: [file], include, exclude };
  const path = join(folder, 'tsconfig.json');
  writeFileSync(path, JSON.stringify(config));
  return path;
}

function readOutput(outDir: string): (readonly [string, Emitted])[] {
  if (!existsSync(outDir)) return [];
  return readdirSync(outDir, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.[cm]?js\.map$/.test(name))
    .map((name) => join(outDir, name.slice(0, -'.map'.length)))
    .map((file) => [
      `/${relative(outDir, file)}`,
      { text: readFileSync(file, 'utf8'), map: readFileSync(`${file}.map`, 'utf8') },
    ]);
}
