// Recognizes the files with which other tools start services, and says how to get the same with dsys.

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isTargetWord } from '../../cluster/faults/target.ts';
import { readEnvFile } from '../../foundation/env-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { YamlValue } from '../../foundation/home/yaml.ts';
import { recipeNames } from '../../foundation/package.ts';

const composeNames = ['compose', 'docker-compose'].flatMap((stem) => [
  `${stem}.yaml`,
  `${stem}.yml`,
]);

/** Returns the name of a Compose file or Procfile in the current directory, if there is one. */
export function findFileOfAnotherTool(): string | undefined {
  return [...composeNames, 'Procfile'].find((name) => existsSync(name));
}

const recipeNote =
  '# If you add `recipes`, give each service `application: true`, so that it gets their URLs.';

/** Throws `config-invalid` for a Procfile. It need not be valid YAML, so this gets its text. */
export function refuseProcfile(file: string, text: string): void {
  if (!/^Procfile(\.(?!ya?ml$)\w+)?$/.test(basename(file))) return;
  const lines = [...text.matchAll(/^\uFEFF?([\w-]+):[ \t]*(\S.*?)\s*$/gm)];
  const processes = new Map(lines.map(([, name = '', command = '']) => [name, command]));
  // By Heroku's convention, this line is no server. It runs before the others, usually for migrations.
  const release = processes.get('release');
  processes.delete('release');
  const nameOf = createNamer();
  const all = [...processes].map(([name, command]) => {
    return { name: nameOf(name), command, hasPort: name === 'web' || /\$\{?PORT\b/.test(command) };
  });
  // The others wait until this service is ready, which one without a port is at once.
  const first = all.find(({ hasPort }) => !hasPort) ?? all[0];
  const services = all.flatMap(({ name, command, hasPort }) => {
    const start =
      name === first?.name ? `init: [${inShell(release ?? '')}]` : `dependsOn: [${first?.name}]`;
    return [
      `${name}:`,
      ...(release === undefined ? [] : [`  ${start}`]),
      `  command: ${commandOf(command)}`,
      ...(hasPort ? ['  env: { PORT: "{port}" }'] : []),
    ];
  });
  throw refusal(
    `${file} lists processes in a format that dsys does not read`,
    'save this as dsys.yaml',
    services.length === 0 ? [] : servicesKey([...services, recipeNote]),
  );
}

/** A line of a Procfile is a shell script. Most are so simple that they need no shell. */
function commandOf(line: string): string {
  const plain = line.replaceAll(/\$PORT\b|\$\{PORT\}/g, '{port}');
  return /^\w+=|^(exec|cd) |[$&|;<>()*?~`'#\\]/.test(plain) ? inShell(line) : JSON.stringify(plain);
}

function inShell(script: string): string {
  return `[sh, -c, ${JSON.stringify(script)}]`;
}

type Container = Readonly<Record<string, unknown>> | null;
type Variables = Record<string, string | undefined>;

const resolveFirst =
  'save the output of `docker compose config` in a file, and give that to --config';

/** Throws `config-invalid` for a file of Docker Compose. */
export function refuseComposeFile(file: string, root: YamlValue): void {
  const containers = Object.entries<Container>(Object(root.at('services').value));
  const includes = root.maybe('include') !== null;
  const isContainer = (each: Container) => each?.image ?? each?.build ?? each?.extends;
  if (containers.length === 0 ? !includes : !containers.every(([, each]) => isContainer(each)))
    return;
  const message = `${file} describes containers, which dsys does not start`;
  const variables = composeVariables(file);
  const override = findOverride(file, variables);
  if (override !== undefined)
    throw refusal(
      message,
      `dsys does not read ${override}, which can change every port; ${resolveFirst}`,
      [],
    );
  const nameOf = createNamer();
  const lines = containers.flatMap(([name, each]) =>
    describeContainer(name, each, variables, nameOf),
  );
  const services = lines.filter((line) => !line.startsWith('#'));
  const notes = [
    ...lines.filter((line) => line.startsWith('#')),
    ...(includes ? [`# not read: include; ${resolveFirst}`] : []),
    ...suggestRecipes(containers.map(([, each]) => String(each?.image))),
  ];
  const byHand =
    'publish a fixed port of each container, and give it to dsys run as --upstream 127.0.0.1:PORT';
  if (services.length === 0) throw refusal(message, byHand, notes);
  const bypass =
    '# connections between containers do not pass through the proxy, so they get no faults';
  throw refusal(
    message,
    'start the containers yourself, and save this as dsys.yaml to put the proxy in front of them',
    servicesKey([...services, ...notes, ...(containers.length > 1 ? [bypass] : [])]),
  );
}

function composeVariables(file: string): Variables {
  const variables = { ...process.env };
  for (const [name, value] of readEnvFile(join(dirname(file), '.env')))
    variables[name] = process.env[name] ?? interpolate(value, variables);
  return variables;
}

/** Compose merges further files into one with a default name. */
function findOverride(file: string, variables: Variables): string | undefined {
  if (!composeNames.includes(basename(file))) return undefined;
  const overrides = composeNames.map((name) => name.replace('.', '.override.'));
  return (
    ['COMPOSE_FILE', 'COMPOSE_ENV_FILES'].find((name) => variables[name]) ??
    overrides.find((name) => existsSync(join(dirname(file), name)))
  );
}

/** Returns a service for each fixed TCP port, and a comment for everything that is left out. */
function describeContainer(
  name: string,
  container: Container,
  variables: Variables,
  nameOf: (wanted: string) => string,
): readonly string[] {
  const leftOut = (why: string, what = name) =>
    `# left out, because ${why}: ${JSON.stringify(what)}`;
  if (container?.extends) return [`${leftOut('dsys does not read extends')}; ${resolveFirst}`];
  if (container?.profiles) return [leftOut('it runs only with a profile')];
  const ports = [container?.ports ?? []].flat().map(shortSyntaxOf);
  if (ports.length === 0) return [leftOut('it publishes no port')];
  let count = 0;
  return ports.flatMap((port) => {
    const { address, target } = parsePort(interpolate(port, variables)) ?? {};
    if (address === undefined) return leftOut('it is no fixed TCP port', `${name} ${port}`);
    return [`${nameOf(count++ === 0 ? name : `${name}-${target}`)}:`, `  upstream: ${address}`];
  });
}

function suggestRecipes(images: readonly string[]): readonly string[] {
  const names = images.map((image) => basename(image).replace(/[:@].*/, ''));
  const recipes = recipeNames().filter((recipe) =>
    names.includes(recipe === 'mongodb' ? 'mongo' : recipe),
  );
  if (recipes.length === 0) return [];
  return [
    `# without containers, dsys can also kill the servers: --recipe ${recipes.join(' --recipe ')}`,
  ];
}

/** Returns a port as `[[HOST:]PUBLISHED:]TARGET[/PROTOCOL]`, even if it is in Compose's long syntax. */
function shortSyntaxOf(port: unknown): string {
  if (typeof port !== 'object') return String(port);
  const { host_ip: host, published, target, protocol = 'tcp' } = Object(port);
  return `${[host, published, target].filter((part) => part !== undefined).join(':')}/${protocol}`;
}

/** Replaces `$NAME`, `${NAME}`, and the forms with a default or an error message, as Compose does. */
function interpolate(text: string, variables: Variables): string {
  // A default can contain one more level of braces. Anything else stays, and is then not a valid port.
  const reference = /\$(\w+)|\$\{(\w+)(?:(:?)-((?:[^{}]|\{[^{}]*\})*)|:?\?[^}]*)?\}/g;
  return text.replaceAll(reference, (...match) => {
    const [, bare, braced, colon, fallback = ''] = match;
    const value = variables[bare ?? braced];
    return value === undefined || (value === '' && colon)
      ? interpolate(fallback, variables)
      : value;
  });
}

function parsePort(text: string): { readonly address: string; readonly target: string } | null {
  const [, given = '', published, target = ''] =
    /^(?:\[?([\da-f.:]*)\]?:)?([1-9]\d*):(\d+)(?:\/tcp)?$/i.exec(text) ?? [];
  if (published === undefined) return null;
  const host = { '': '127.0.0.1', '0.0.0.0': '127.0.0.1', '::': '::1' }[given] ?? given;
  // YAML would read a bracket as the start of a list.
  const address = host.includes(':') ? `"[${host}]:${published}"` : `${host}:${published}`;
  return { address, target };
}

/** Returns a function that makes a valid name from any, which no other service or its node has. */
function createNamer(): (wanted: string) => string {
  const taken = new Set<string>();
  const isFree = (name: string) =>
    !(isTargetWord(name) || name === 'settings' || taken.has(name) || taken.has(`${name}1`));
  return (wanted) => {
    const lettered = /^[a-z]/i.test(wanted) ? wanted : `s${wanted}`;
    const stem = lettered.replaceAll(/[^\w-]/g, '-').slice(0, 20);
    let name = stem;
    for (let number = 2; !isFree(name); number++) name = `${stem}-${number}`;
    taken.add(name).add(`${name}1`);
    return name;
  };
}

function servicesKey(lines: readonly string[]): readonly string[] {
  return ['services:', ...lines.map((line) => `  ${line}`)];
}

function refusal(message: string, hint: string, file: readonly string[]): DsysError {
  const text = file.length === 0 ? '' : `:\n${file.join('\n')}`;
  return new DsysError({ code: 'config-invalid', message, hint: `${hint}${text}` });
}
