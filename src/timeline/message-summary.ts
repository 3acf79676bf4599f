// A message as a short label for diagrams: `append {"term":3,"entries":[…]}` becomes
// `append term 3, entries (2)`. Long messages are recorded only in part, so the JSON may end anywhere.

import { shortened } from '../foundation/phrases.ts';

const listLengthMax = 24;
const textLengthMax = 60;
/**
 * Matches one token: a string (possibly unterminated), a bracket, a separator, or a run of other
 * characters.
 */
const tokens = /"(?:[^"\\]|\\.?)*"?|[[\]{},:]|[^"[\]{},:]+/gy;

interface Field {
  name: string;
  json: string;
  /** The number of commas, if the value is a list. */
  commas: number;
}

/** Text without a JSON object stays as it is. */
export function summarizeMessage(text: string): string {
  const start = text.indexOf(' {"') + 1;
  if (start === 0) return text;
  const { fields, length } = scanObject(text.slice(start));
  const summary = fields.flatMap((field, at) => {
    const isWhole = length !== null || at < fields.length - 1;
    if (isWhole || field.json.startsWith('"')) return [fieldText(field)];
    return field.json === '' ? ['…'] : [`${field.name} …`];
  });
  const rest = length === null ? '' : text.slice(start + length);
  return `${text.slice(0, start)}${summary.join(', ')}${rest}`;
}

/**
 * Splits a JSON object into its fields. `length` is the length of the object, or null if its end is
 * missing.
 */
function scanObject(text: string): { readonly fields: Field[]; readonly length: number | null } {
  const fields: Field[] = [];
  let depth = 0;
  let isValue = false;
  for (const { 0: token, index } of text.matchAll(tokens)) {
    if (token === '}' || token === ']') depth -= 1;
    if (depth === 0 && index > 0) return { fields, length: index + 1 };
    const field = fields.at(-1);
    if (depth === 1 && (token === ',' || token === ':')) isValue = token === ':';
    else if (depth === 1 && !isValue) fields.push({ name: unquoted(token), json: '', commas: 0 });
    else if (field !== undefined) {
      field.json += token;
      if (depth === 2 && token === ',') field.commas += 1;
    }
    if (token === '{' || token === '[') depth += 1;
  }
  return { fields, length: null };
}

function fieldText({ name, json, commas }: Field): string {
  const isNested = /^[[{].*[[{]/.test(json);
  if (json.startsWith('[') && (isNested || json.length > listLengthMax))
    return `${name} (${commas + 1})`;
  if (json.startsWith('{') && json !== '{}') return `${name} {…}`;
  return `${name} ${shortened(json, textLengthMax)}`;
}

function unquoted(token: string): string {
  return token.replaceAll(/^"|"$/g, '');
}
