// Says which parts of a timeline, a replay file or a summary are free text, and masks only those. The rest
// is read by programs, and must stay as it is even if a secret happens to be the same word.

import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { replaceYamlTexts } from '../../foundation/home/yaml.ts';
import { formatCheckedFile } from '../../foundation/wire/json-file.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { isWord, type Secrets } from './secrets.ts';

/**
 * Returns a copy in which `change` has replaced each string. `change` also gets the name of the string's
 * field, or of its list.
 */
function mapStrings<Data>(
  data: Data,
  change: (text: string, name: string) => string,
  name = '',
): Data {
  if (typeof data === 'string') return change(data, name) as Data;
  if (typeof data !== 'object' || data === null) return data;
  if (Array.isArray(data)) return data.map((each) => mapStrings(each, change, name)) as Data;
  const copy = { ...data } as Record<string, unknown>;
  for (const field in copy) copy[field] = mapStrings(copy[field], change, field);
  return copy as Data;
}

/** Fields that are not masked, because their values come from a fixed list. */
const wordFields =
  `kind source consensus condition role belief outcome level phase verdict shape of verb
  encoding reason rule how operation health`.split(/\s+/);
/**
 * Fields that are not masked, because they name the nodes, programs, clients and faults that events refer
 * to.
 */
const nameFields =
  `id node nodes from to peer leader candidate votedFor voters groups cuts disturbed
  programs client`.split(/\s+/);
const fixedFields = new Set([...wordFields, ...nameFields]);

export function maskEvents(events: readonly TimelineEvent[], secrets: Secrets): TimelineEvent[] {
  const mask = (text: string, name: string) =>
    // `what` is the type of an operation or a message, or the beginning of a request.
    fixedFields.has(name) || (name === 'what' && isWord(text)) ? text : secrets.mask(text);
  return events.map((event) => {
    if (event.kind === 'topology') return event;
    if (event.kind !== 'state') return mapStrings(event, mask);
    const fields = event.fields.map(
      ([name, text]) => [name, secrets.maskField(name, text)] as const,
    );
    return { ...mapStrings(event, mask), fields };
  });
}

export function maskSummary<Summary>(summary: Summary, secrets: Secrets): Summary {
  const fixed = ['model', 'isolation', 'requested'];
  return mapStrings(summary, (text, name) => (fixed.includes(name) ? text : secrets.mask(text)));
}

const replayTexts = ['why', 'story', 'message', 'args', 'command'];
/**
 * Fields that may quote a request or an error, and so a secret, but that a replay must still be able to
 * match. They are masked with `maskName`, which leaves plain words alone.
 */
const replayNames = ['point', 'type', 'cue', 'symptom', 'test', 'containing'];

/** Masks a JSON replay file, and recomputes its checksum if it has one. */
export function maskJsonReplay(text: string, secrets: Secrets): string {
  secrets.avoidMasksIn(text);
  const file = jsonObjectIn(text);
  if (file === null) return secrets.mask(text);
  const masked = mapStrings(file, (each, name) => {
    if (replayNames.includes(name)) return secrets.maskName(each);
    return replayTexts.includes(name) ? secrets.mask(each) : each;
  });
  if (JSON.stringify(masked) === JSON.stringify(file)) return text;
  const { checksum, ...content } = masked;
  return checksum === undefined
    ? `${JSON.stringify(masked, null, 2)}\n`
    : formatCheckedFile(content);
}

/** The fields of a scenario that hold free text: keys, values and prose. */
const scenarioTexts =
  'put get vector del incr conflicts lock of value containing name about say why'.split(' ');

/** Masks a scenario. An expectation is masked only if it is a value, not a word such as `unavailable`. */
export async function maskScenario(text: string, secrets: Secrets): Promise<string> {
  secrets.avoidMasksIn(text);
  const values = new Set<string>();
  await replaceYamlTexts(text, (each, key) => {
    if (key === 'value') values.add(each);
    return each;
  });
  return replaceYamlTexts(text, (each, key) => {
    const isValue = key === 'expect' && (values.has(each) || !isWord(each));
    return key === null || isValue || scenarioTexts.includes(key) ? secrets.mask(each) : each;
  });
}
