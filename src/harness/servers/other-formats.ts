// Recognizes the files with which other tools start services, and says how to get the same with dsys.

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import { readTextIfAny } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { YamlValue } from '../../foundation/home/yaml.ts';
import { isTargetWord } from '../cluster/faults/target.ts';

const composeNames = ['compose', 'docker-compose'].flatMap((stem) => [
  `${stem}.yaml`,
  `${stem}.yml`,
]);

/** Returns the name of a Compose file or Procfile in the current directory, if there is one. */
export function findFileOfAnotherTool(): string | undefined {
  return [...composeNames, 'Procfile'].find((name) => existsSync(name));
}

/** Throws `config-invalid` for a Procfile. It need not be valid YAML, so this gets its text. */
export function refuseProcfile(file: string, text: string): void {
  if (!/^Procfile(\.(?!ya?ml$)\w+)?$/.test(basename(file))) return;
  const lines = [...text.matchAll(/^\uFEFF?([\w-]+):[ \t]*(\S.*?)\s*$/gm)];
  const processes = new Map(lines.map(([, name = '', command = '']) => [name, command]));
  // By Heroku's convention, this line is no server. It runs once, usually to migrate a database.
  const release = processes.get('release');
  processes.delete('release');
  const nameOf = createNamer();
  const services = [...processes].flatMap(([name, command]) => [
    `${nameOf(name)}:`,
    `  command: ${commandOf(command)}`,
    ...(name === 'web' || /\$\{?PORT\b/.test(command) ? ['  env: { PORT: "{port}" }'] : []),
  ]);
  const setup = release === undefined ? [] : ['setup:', `  - ${inShell(release)}`];
  throw refusal(
    `${file} lists processes in a format that dsys does not read`,
    'save this as dsys.yaml',
    services.length === 0 ? [] : [...servicesKey(services), ...setup],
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

/** Throws `config-invalid` for a file of Docker Compose. */
export function refuseComposeFile(file: string, root: YamlValue): void {
  const entries = Object.entries<Record<string, unknown> | null>(Object(root.at('services').value));
  const isContainer = ([, service]: (typeof entries)[number]) => service?.image ?? service?.build;
  if (entries.length === 0 || !entries.every(isContainer)) return;
  const variables = {
    ...parseEnv(readTextIfAny(join(dirname(file), '.env')) ?? ''),
    ...process.env,
  };
  const nameOf = createNamer();
  const services: string[] = [];
  const omissions: string[] = [];
  for (const [name, service] of entries) {
    let isFirst = true;
    for (const port of [service?.ports ?? []].flat().map(shortSyntaxOf)) {
      const { address, target } = parsePort(interpolate(port, variables)) ?? {};
      if (address === undefined) {
        omissions.push(
          `# left out, because it is no fixed TCP port: ${JSON.stringify(`${name} ${port}`)}`,
        );
        continue;
      }
      services.push(`${nameOf(isFirst ? name : `${name}-${target}`)}:`, `  upstream: ${address}`);
      isFirst = false;
    }
  }
  const message = `${file} describes containers, which dsys does not start`;
  const byHand =
    'publish a fixed port of each container, and give it to dsys run as --upstream 127.0.0.1:PORT';
  if (services.length === 0) throw refusal(message, byHand, []);
  throw refusal(
    message,
    'start the containers yourself, and save this as dsys.yaml to put the proxy in front of them',
    servicesKey([...services, ...omissions]),
  );
}

/** Returns a port as `[[HOST:]PUBLISHED:]TARGET[/PROTOCOL]`, also if it is in Compose's long syntax. */
function shortSyntaxOf(port: unknown): string {
  if (typeof port !== 'object') return String(port);
  const { host_ip: host, published, target, protocol = 'tcp' } = Object(port);
  return `${[host, published, target].filter((part) => part !== undefined).join(':')}/${protocol}`;
}

/** Replaces `$NAME`, `${NAME}`, and the forms with a default or an error message, as Compose does. */
function interpolate(text: string, variables: Record<string, string | undefined>): string {
  return text.replaceAll(/\$(\w+)|\$\{(\w+)(?:(:?)-([^}]*)|:?\?[^}]*)?\}/g, (...match) => {
    const [, bare, braced, colon, fallback = ''] = match;
    const value = variables[bare ?? braced];
    return value === undefined || (value === '' && colon) ? fallback : value;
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
