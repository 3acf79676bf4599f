// A JUnit report with the elements that GitLab, Jenkins and the actions for GitHub have in common. It is
// well-formed XML 1.0 and of limited size, whatever its texts contain.

import { shortened } from '../../foundation/phrases.ts';

export interface TestCase {
  readonly name: string;
  readonly result: 'valid' | 'invalid' | 'unknown';
  readonly message: string;
  /** The details of the result. GitLab shows this instead of the message. */
  readonly text: string;
}

export interface TestSuite {
  /** Must be unique. GitLab drops a test case if another report has the same suite name and case name. */
  readonly name: string;
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  readonly elapsedMs: number;
  readonly cases: readonly TestCase[];
}

const attributeLengthMax = 500;
const lineLengthMax = 2000;
const textLengthMax = 50_000;

export function formatJunit({ name, startedAt, elapsedMs, cases }: TestSuite): string {
  const count = (wanted: TestCase['result']) =>
    cases.filter(({ result }) => result === wanted).length;
  const totals = {
    name,
    tests: cases.length,
    failures: count('invalid'),
    errors: count('unknown'),
    time: seconds(elapsedMs),
  };
  // The schema of Ant allows neither fractions nor a time zone.
  const timestamp = new Date(startedAt).toISOString().slice(0, 19);
  const time = seconds(elapsedMs / cases.length);
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites${attributes(totals)}>`,
    `  <testsuite${attributes({ ...totals, skipped: 0, timestamp })}>`,
    ...cases.flatMap((each) => [
      `    <testcase${attributes({ classname: name, name: each.name, time })}>`,
      `      ${resultElement(each)}`,
      '    </testcase>',
    ]),
    '  </testsuite>',
    '</testsuites>\n',
  ].join('\n');
}

function resultElement({ result, message, text }: TestCase): string {
  const lines = text.split('\n').map((line) => shortened(line, lineLengthMax));
  const content = escaped(shortened(lines.join('\n'), textLengthMax));
  if (result === 'valid') return `<system-out>${content}</system-out>`;
  const tag = result === 'invalid' ? 'failure' : 'error';
  return `<${tag}${attributes({ message, type: result })}>${content}</${tag}>`;
}

function attributes(values: Readonly<Record<string, string | number>>): string {
  const textOf = (value: string | number) =>
    escaped(shortened(String(value), attributeLengthMax)).replaceAll(/[\t\n]/g, ' ');
  return Object.entries(values)
    .map(([name, value]) => ` ${name}="${textOf(value)}"`)
    .join('');
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};

/**
 * Escapes text for XML, which cannot represent most control characters or lone surrogates, even as
 * references.
 */
function escaped(text: string): string {
  return text.replace(
    /[&<>"\p{Cs}\uFFFE\uFFFF]|[^\P{Cc}\t\n]/gu,
    (found) => entities[found] ?? `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(3);
}
