// Describes the commands and replies of the Redis protocol (RESP2 and RESP3).

import type { Words } from '../../redis/resp.ts';
import { type Content, excerptOf, handshake } from './message.ts';

const reads = /^(M?GET|H(M?GET|GETALL)|EXISTS|P?TTL|[LX]LEN|[LZX]RANGE|SCAN|PING)$/;
const handshakes = ['HELLO', 'AUTH', 'SELECT', 'CLIENT', 'INFO'];
const wordsShown = 4;

export function beginsRedisCommand(bytes: Buffer): boolean {
  return /^\*\d+\r\n\$\d+\r\n/.test(bytes.toString('latin1', 0, 32));
}

export function redisCommandOf([first = '', ...args]: Words): Content {
  const command = excerptOf(first, 24).toUpperCase();
  const hash = command === 'EVALSHA' ? ` ${args[0]?.slice(0, 7)}` : '';
  // For EVAL, skip the script and the key count, because the keys are more informative.
  const shown = command.startsWith('EVAL') ? args.slice(2) : args;
  const words = shown.slice(0, wordsShown).map((word) => excerptOf(word, 24));
  const ttlMs = ttlOf(command, args);
  return {
    name: handshakes.includes(command) ? handshake : `${command}${hash}`,
    text: [`${command}${hash}`, ...words, ...(shown.length > wordsShown ? ['…'] : [])].join(' '),
    isRead: reads.test(command),
    ...(ttlMs > 0 && { ttlMs }),
  };
}

function ttlOf(command: string, args: Words): number {
  if (/^P?(EXPIRE|SETEX)$/.test(command))
    return Number(args[1]) * (command.startsWith('P') ? 1 : 1000);
  const at = command === 'SET' ? args.findLastIndex((word) => /^[EP]X$/i.test(word)) : -1;
  return at < 2 ? 0 : Number(args[at + 1]) * (args[at]?.toUpperCase() === 'PX' ? 1 : 1000);
}

export interface RedisReply {
  readonly text: string;
  readonly bytes: number;
  /** True for a message to a subscriber, which is not the reply to any command. */
  readonly isPushed: boolean;
}

/** Parses the replies in a write. Servers write whole replies, so a truncated one is treated as complete. */
export function redisRepliesIn(bytes: Buffer): readonly RedisReply[] {
  const text = bytes.toString('latin1');
  const replies: RedisReply[] = [];
  for (let at = 0; at < text.length; ) {
    const { end, values } = readReply(text, at);
    const shown = values.slice(0, wordsShown).map((value) => excerptOf(value, 40));
    const isList = '*>~%'.includes(text.charAt(at)) && !text.startsWith('*-1', at);
    const more = values.length > wordsShown ? ' …' : '';
    replies.push({
      text: isList ? `[${shown.join(' ')}${more}]` : shown.join(''),
      bytes: Math.min(end, text.length) - at,
      isPushed: isList && /^[ps]?message$/.test(values[0] ?? ''),
    });
    at = end;
  }
  return replies;
}

/** The values of nested lists are returned as one list. */
function readReply(text: string, start: number): { end: number; values: readonly string[] } {
  const values: string[] = [];
  let at = start;
  for (let missing = 1; missing > 0 && at < text.length; missing--) {
    const lineEnd = text.indexOf('\r\n', at);
    if (lineEnd < 0) return { end: text.length, values };
    const type = text.charAt(at);
    const line = text.slice(at + 1, lineEnd);
    const size = Number(line) || 0;
    at = lineEnd + 2;
    if (type === '_' || ('$*'.includes(type) && size < 0)) values.push('nil');
    else if ('*>~%'.includes(type)) missing += type === '%' ? 2 * size : size;
    else if ('$=!'.includes(type)) {
      values.push(text.slice(at, at + size));
      at += Math.max(0, size) + 2;
    } else values.push(line);
  }
  return { end: at, values };
}
