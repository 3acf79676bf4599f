// Labels of nodes, such as `role=worker`. A label selects its nodes as a target, and `zone` also decides
// where replicas are placed.

import { editDistance } from '../did-you-mean.ts';
import { advice, DsysError, dsys, usageError } from '../errors.ts';

export type Labels = Readonly<Record<string, string>>;

/** Words that stand for several nodes, such as `zone=eu` or the name of a service. No list is empty. */
export type NodeSets = ReadonlyMap<string, readonly string[]>;

export function isLabel(word: string): boolean {
  return word.includes('=');
}

/** Returns the nodes that have the label, or throws `node-not-found`. */
export function expectLabel(label: string, sets: NodeSets): readonly string[] {
  const nodes = sets.get(label);
  if (nodes !== undefined) return nodes;
  const known = [...sets.keys()].filter(isLabel);
  throw new DsysError({
    code: 'node-not-found',
    message: `no node has the label ${JSON.stringify(label)}`,
    hint:
      known.length > 0
        ? `use one of ${known.join(', ')}`
        : advice`nodes get labels when they are created: ${dsys`up --name NAME --zones us,eu,ap`}`,
    details: { label },
  });
}

const example = 'use NAME=VALUE, such as role=worker or zone=a';

/** Splits words such as `role=worker`. The result still has to be checked. */
export function splitLabels(words: readonly string[]): Labels {
  const labels = new Map<string, string>();
  for (const word of words) {
    const at = word.indexOf('=');
    if (at < 1) throw usageError(`${JSON.stringify(word)} is not a valid label`, example);
    const name = word.slice(0, at);
    if (labels.has(name))
      throw usageError(`the label ${JSON.stringify(name)} is given twice`, 'give each label once');
    labels.set(name, word.slice(at + 1));
  }
  return Object.fromEntries(labels);
}

/** Checks the labels of one node. */
export function checkLabels(labels: object): Labels {
  return mapLabels(labels, parseLabelValue);
}

/** Checks the labels of a new cluster, in which a value may be a list such as `worker,cache`. */
export function checkLabelLists(labels: object): Labels {
  return mapLabels(labels, (list, name) =>
    list
      .split(',')
      .map((value) => parseLabelValue(value.trim(), name))
      .join(),
  );
}

/** The labels of the node at this position. The values of a list are assigned in turn. */
export function labelsAt(lists: Labels, index: number): Labels {
  return mapLabels(lists, (list) => {
    const values = list.split(',');
    return values[index % values.length] ?? '';
  });
}

export function formatLabels(labels: Labels): string {
  return Object.entries(labels)
    .map((pair) => pair.join('='))
    .join(' ');
}

export function parseLabelValue(text: string, name: string): string {
  if (/^[\p{L}\p{N}._:/-]{1,64}$/u.test(text)) return text;
  const what = name === 'zone' ? 'zone name' : `value for the label ${name}`;
  throw usageError(
    `${JSON.stringify(text)} is not a valid ${what}`,
    text.includes('=') ? 'give each label separately' : 'use up to 64 letters, digits or . _ : / -',
  );
}

function mapLabels(labels: object, change: (value: string, name: string) => string): Labels {
  return Object.fromEntries(
    Object.entries(labels).map(([name, value]) => {
      checkName(name);
      if (!['string', 'number', 'boolean'].includes(typeof value))
        throw usageError(
          `the label ${name} must be text or a number`,
          'use a value such as worker',
        );
      return [name, change(String(value), name)];
    }),
  );
}

function checkName(name: string): void {
  if (!/^[a-z][\w./-]{0,63}$/i.test(name))
    throw usageError(
      `${JSON.stringify(name)} is not a valid label name`,
      'use up to 64 letters, digits or . _ / -, starting with a letter',
    );
  // With a misspelled zone, all replicas of a partition could end up in the same zone unnoticed.
  if (name !== 'zone' && editDistance(name.toLowerCase(), 'zone') <= 1)
    throw usageError(
      `the label ${name} is too similar to zone, which decides where replicas are placed`,
      'did you mean zone? If not, choose another name',
    );
}
