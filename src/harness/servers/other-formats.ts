// Recognizes the files with which other tools start services, and says how to get the same with dsys.

import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import type { YamlValue } from '../../foundation/home/yaml.ts';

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
  const services = [...text.matchAll(/^\uFEFF?([\w-]+):[ \t]*(\S.*?)\s*$/gm)].flatMap(
    ([, name, command = '']) => [
      `${name}:`,
      `  command: ${JSON.stringify(command.replaceAll(/\$PORT\b|\$\{PORT\}/g, '{port}'))}`,
      ...(name === 'web' ? ['  env: { PORT: "{port}" }'] : []),
    ],
  );
  throw refusal(
    `${file} lists processes in a format that dsys does not read`,
    'save this as dsys.yaml',
    services,
  );
}

/** Throws `config-invalid` for a file of Docker Compose. */
export function refuseComposeFile(file: string, root: YamlValue): void {
  const entries = Object.entries<Record<string, unknown> | null>(Object(root.at('services').value));
  const isContainer = ([, service]: (typeof entries)[number]) => service?.image ?? service?.build;
  if (entries.length === 0 || !entries.every(isContainer)) return;
  const services = entries.flatMap(([name, service]) => {
    const [port] = [service?.ports ?? []].flat().flatMap(publishedPort);
    return port === undefined ? [] : [`${name}:`, `  upstream: 127.0.0.1:${port}`];
  });
  const hint =
    services.length > 0
      ? 'start the containers yourself, and save this as dsys.yaml to put the proxy in front of them'
      : 'publish a port of each container, and give it to dsys run as --upstream 127.0.0.1:PORT';
  throw refusal(`${file} describes containers, which dsys does not start`, hint, services);
}

/** Extracts the published port from `[HOST:]PUBLISHED:TARGET[/tcp]` or from Compose's long syntax. */
function publishedPort(port: unknown): readonly string[] {
  const { published, protocol = 'tcp' } = Object(port);
  const found = String(published ?? /(?:^|:)(\d+):\d+(?:\/tcp)?$/.exec(String(port))?.[1]);
  return protocol === 'tcp' && /^\d+$/.test(found) ? [found] : [];
}

function refusal(message: string, hint: string, services: readonly string[]): DsysError {
  const lines = ['services:', ...services.map((line) => `  ${line}`)];
  const file = services.length === 0 ? '' : `:\n${lines.join('\n')}`;
  return new DsysError({ code: 'config-invalid', message, hint: `${hint}${file}` });
}
