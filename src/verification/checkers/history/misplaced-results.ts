// Finds reads whose result is not in the field "value". Encoders often omit empty fields, so a read without
// "value" counts as having found nothing. A result under another name would then give a wrong verdict.

import { didYouMean } from '../../../foundation/did-you-mean.ts';
import type { Row } from './file-rows.ts';
import { type Malformed, malformed } from './history.ts';
import { isMap, type Json, show } from './json.ts';

const reads = new Set<Json | undefined>(['read', 'read-one', 'get']);

/** The fields that the formats define beside "value", in "out" or in an event. */
const knownFields = new Set(
  'ok version type process f key index time node incarnation final final?'.split(' '),
);

const isSet = (value: Json | undefined): boolean => (value ?? false) !== false;

export class MisplacedResults {
  #hasValues = false;
  #misspelled: Malformed | null = null;
  #unexplained: Malformed | null = null;

  /** Takes an operation of dsys's format, or an event of Jepsen's. */
  add({ map, line }: Row): void {
    if (!reads.has(map.f)) return;
    const result = 'call' in map && isMap(map.out) ? map.out : map;
    if (result.ok !== true && result.type !== 'ok') return;
    if (result.value !== undefined) {
      this.#hasValues = true;
      return;
    }
    const others = Object.keys(result).filter(
      (field) => !knownFields.has(field) && isSet(result[field]),
    );
    if (others.length === 0 && !isSet(map.value)) return;
    const where = result === map ? '' : ' in "out"';
    const expected = `the result as "value"${where} (null if the read found nothing)`;
    const fault = malformed(line, expected, show(result));
    this.#unexplained ??= fault;
    if (others.some((field) => didYouMean(field, ['value']))) this.#misspelled ??= fault;
  }

  /** If any read has "value", the file follows the format, and its unknown fields are only extra details. */
  get first(): Malformed | null {
    return this.#hasValues ? this.#misspelled : this.#unexplained;
  }
}
