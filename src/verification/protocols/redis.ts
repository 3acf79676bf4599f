// Describes the commands and replies of the Redis protocol (RESP2 and RESP3).

import type { Words } from '../../redis/resp.ts';
import { type Content, excerptOf, handshake } from './message.ts';

const reads = /^(M?GET|H(M?GET|GETALL)|EXISTS|P?TTL|[LX]LEN|[LZX]RANGE|SCAN|PING)$/;
const handshakes = ['HELLO', 'AUTH', 'SELECT', 'CLIENT', 'INFO'];
const wordsShown = 4;

export function beginsRedisCommand(bytes: Buffer): boolean {
  return /^\*\d+\r\n\$\d+\r\n/.test(bytes.toString('latin1', 0, 32));
}

export function redisCommandOf(all: Words): Content {
  const [first = '', ...args] = all;
  const command = excerptOf(first, 24).toUpperCase();
  const hash = command === 'EVALSHA' ? ` ${args[0]?.slice(0, 7)}` : '';
  // For EVAL, skip the script and the key count, because the keys are more informative.
  const named = command.startsWith('EVAL') ? args.slice(2) : args;
  // AUTH, which is also an option of HELLO, is followed by a password.
  const shown = { AUTH: [], HELLO: args.slice(0, 1) }[command] ?? named;
  const words = shown.slice(0, wordsShown).map((word) => excerptOf(word, 24));
  const ttlMs = ttlOf(command, args);
  return {
    name: handshakes.includes(command) ? handshake : `${command}${hash}`,
    text: [`${command}${hash}`, ...words, ...(shown.length > wordsShown ? ['…'] : [])].join(' '),
    isRead: reads.test(command),
    words: all,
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

/** Finds the replies that begin in each chunk of a connection. A long reply continues in later chunks. */
export class ReplyReader {
  /** What the current reply still lacks: the bytes of a string, and then further values. */
  #missingBytes = 0;
  #missingValues = 0;
  #partialLine = '';

  repliesIn(bytes: Buffer): readonly RedisReply[] {
    const text = this.#partialLine + bytes.toString('latin1');
    const replies: RedisReply[] = [];
    for (let at = this.#read(text, this.#missingBytes).end; at < text.length;) {
      this.#missingValues = 1;
      const { end, values } = this.#read(text, at);
      const shown = values.slice(0, wordsShown).map((value) => excerptOf(value, 40));
      const isList = '*>~%'.includes(text.charAt(at)) && !text.startsWith('*-1', at);
      const more = values.length > wordsShown ? ' …' : '';
      replies.push({
        text: isList ? `[${shown.join(' ')}${more}]` : shown.join(''),
        bytes: end - at,
        isPushed: isList && /^[ps]?message$/.test(values[0] ?? ''),
      });
      at = end;
    }
    return replies;
  }

  /** Reads the missing values. Those of nested lists are returned as one list. */
  #read(text: string, start: number): { end: number; values: readonly string[] } {
    const values: string[] = [];
    let at = start;
    for (; this.#missingValues > 0; this.#missingValues--) {
      const lineEnd = text.indexOf('\r\n', at);
      if (lineEnd < 0) break;
      const type = text.charAt(at);
      const line = text.slice(at + 1, lineEnd);
      const size = Number(line) || 0;
      at = lineEnd + 2;
      if (type === '_' || ('$*'.includes(type) && size < 0)) values.push('nil');
      else if ('*>~%'.includes(type)) this.#missingValues += type === '%' ? 2 * size : size;
      else if ('$=!'.includes(type)) {
        values.push(text.slice(at, at + size));
        at += Math.max(0, size) + 2;
      } else values.push(line);
    }
    this.#missingBytes = Math.max(0, at - text.length);
    this.#partialLine = this.#missingValues > 0 ? text.slice(at) : '';
    return { end: Math.min(text.length, at + this.#partialLine.length), values };
  }
}
