// Operations with long results in a few words, for diagrams: `read → 207 elements`.

import type { Operation } from '../../../verification/checkers/history/history.ts';
import { isList, isMap, type Json, show } from '../../../verification/checkers/history/json.ts';

const itemsShownMax = 4;

/** Returns a short summary, or null if the checker's own text is short enough. */
export function summarizeOperation({ f, input, output, outcome }: Operation): string | null {
  const isDone = outcome === 'ok';
  if (f === 'read') return isDone && isLong(output) ? `read → ${valueText(output)}` : null;
  if (f === 'transfer' && isMap(input))
    return `transfer ${plain(input.amount)} from ${plain(input.from)} to ${plain(input.to)}`;
  const steps = isDone ? output : input;
  if (f !== 'txn' || !isList(steps) || steps.length === 0 || !steps.every(isList)) return null;
  const texts = steps.map((step) => stepText(step, isDone));
  return texts.includes(null) ? null : texts.join(', ');
}

function stepText([f, key, value = null]: readonly Json[], isDone: boolean): string | null {
  if (f === 'r') return `read ${plain(key)}${isDone ? ` → ${valueText(value)}` : ''}`;
  if (f !== 'append' && f !== 'w') return null;
  return `${f === 'w' ? 'write' : f} ${valueText(value)} to ${plain(key)}`;
}

function isLong(value: Json): boolean {
  return (isList(value) || isMap(value)) && Object.keys(value).length > itemsShownMax;
}

function valueText(value: Json): string {
  if (!isLong(value)) return show(value);
  return `${Object.keys(value ?? {}).length} ${isList(value) ? 'elements' : 'values'}`;
}

function plain(value: Json = null): string {
  return typeof value === 'string' ? value : show(value);
}
