// Describes what users and scripts rely on as text for a snapshot: every command with its arguments
// and flags, and the structure of a JSON value.

import { argumentText, flagText, type ManifestCommand, visibleFlags } from '../docs/manifest.ts';

/** One paragraph per command. */
export function describeCommands(commands: readonly ManifestCommand[]): string {
  return `${commands.map(describeCommand).join('\n\n')}\n`;
}

function describeCommand(command: ManifestCommand): string {
  const usage = [command.id, ...Object.values(command.args).map(argumentText)].join(' ');
  const flags = visibleFlags(command).map((flag) => {
    const value = flag.default === undefined ? '' : ` = ${JSON.stringify(flag.default)}`;
    const aliases = (flag.aliases ?? []).map((alias) => ` (also --${alias})`).join('');
    return `  ${flagText(flag)}${value}${aliases}`;
  });
  return [usage, ...flags].join('\n');
}

/**
 * One line per field, in the order of the object: `nodes[].pid: null | number`. The elements of a
 * list are combined, and so are the entries of an object whose keys are data (`{}` in `dataKeys`).
 */
export function shapeOf(value: unknown, dataKeys: readonly string[] = []): string[] {
  const types = new Map<string, Set<string>>();
  const note = (path: string, type: string): void => {
    types.set(path, (types.get(path) ?? new Set()).add(type));
  };
  const visit = (inner: unknown, path: string): void => {
    if (Array.isArray(inner)) {
      if (inner.length === 0) note(`${path}[]`, 'nothing');
      for (const element of inner) visit(element, `${path}[]`);
    } else if (typeof inner === 'object' && inner !== null) {
      for (const [key, field] of Object.entries(inner)) {
        visit(field, `${path}.${dataKeys.includes(path) ? '{}' : key}`);
      }
    } else note(path, inner === null ? 'null' : typeof inner);
  };
  visit(value, '');
  return [...types].map(([path, found]) => `${path}: ${[...found].sort().join(' | ')}`);
}
