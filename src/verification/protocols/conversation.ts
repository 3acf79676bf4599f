// Follows what the two sides of a connection write, and turns it into messages for counterexamples and
// injection points. It knows HTTP/1, WebSocket, Redis, PostgreSQL and SMTP. It never changes a byte.

import type { Direction } from '../../foundation/faults/proxy/connection.ts';
import { RequestReader, replyOf } from '../../redis/resp.ts';
import { formatBytes } from '../trace/file-operation.ts';
import { httpRequestIn, httpStatusIn, withoutInterimResponses } from './http.ts';
import type { CallClue } from './message.ts';
import { type Content, excerptOf, type Message } from './message.ts';
import { PostgresDialog, type PostgresMessage } from './postgres.ts';
import { openingIn } from './postgres-frames.ts';
import { beginsRedisCommand, ReplyReader, redisCommandOf } from './redis.ts';
import { beginsSmtpGreeting, SmtpDialog } from './smtp.ts';
import { beginsHello } from './tls.ts';
import { webSocketFrameIn } from './websocket.ts';

const hexBytesMax = 16;

type Protocol = 'http' | 'websocket' | 'redis' | 'postgres' | 'smtp' | 'other';

interface Write {
  readonly direction: Direction;
  readonly bytes: Buffer;
  readonly atMs: number;
  /** Finds the line of user code that sent a message. */
  readonly originOf: (clue?: CallClue) => Message['origin'];
}

export class Conversation {
  readonly receivers: Readonly<Record<Direction, string>>;
  /** The requests to which the callee has not responded, the oldest first. */
  readonly unanswered: Message[] = [];
  readonly #connection: string;
  #protocol: Protocol | null = null;
  #postgres: PostgresDialog | null = null;
  #smtp: SmtpDialog | null = null;
  #hasSentSql = false;
  readonly #shownHost: string;
  readonly #commands = new RequestReader();
  readonly #replies = new ReplyReader();
  readonly #lastWriteMs = { requests: -1, responses: -1 };

  /** `shownHost` precedes the paths of HTTP requests. */
  constructor(receivers: Readonly<Record<Direction, string>>, connection: string, shownHost = '') {
    this.#shownHost = shownHost;
    this.receivers = receivers;
    this.#connection = connection;
  }

  get protocol(): Protocol | null {
    return this.#protocol;
  }

  get transactionSinceMs(): number | null {
    return this.#postgres?.transactionSinceMs ?? null;
  }

  /**
   * Returns the messages that begin in this write: none if it continues a message or is part of the TLS
   * handshake.
   */
  messagesIn(write: Write): readonly Message[] {
    const { direction, bytes, atMs } = write;
    if (beginsHello(bytes)) return [];
    const continues = this.#lastWriteMs[direction] === atMs;
    this.#lastWriteMs[direction] = atMs;
    this.#protocol ??= protocolOf(bytes);
    switch (this.#protocol) {
      case 'http':
        return this.#httpMessagesIn(write) ?? (continues ? [] : [this.#data(write, raw(bytes))]);
      case 'redis':
        return direction === 'requests' ? this.#commandsIn(write) : this.#repliesIn(write);
      case 'postgres':
        return this.#postgresMessagesIn(write);
      case 'websocket':
        return [{ ...this.#data(write, webSocketFrameIn(bytes)), isWebSocket: true }];
      case 'smtp': {
        this.#smtp ??= new SmtpDialog();
        const mail = this.#smtp.onWrite(direction, bytes);
        return [{ ...this.#data(write, raw(bytes)), ...(mail && { mail }) }];
      }
      case 'other':
        return [this.#data(write, raw(bytes))];
    }
  }

  /** Returns the HTTP messages that begin in this write, or null if it is part of a body. */
  #httpMessagesIn(write: Write): readonly Message[] | null {
    if (write.direction === 'requests') {
      const request = httpRequestIn(write.bytes);
      if (request === null) return null;
      return [
        this.#request(write, {
          ...request,
          text: request.text.replace(' ', ` ${this.#shownHost}`),
        }),
      ];
    }
    const status = httpStatusIn(withoutInterimResponses(write.bytes));
    if (status === 101) this.#protocol = 'websocket';
    else if (status === null || status < 200) return null;
    return [this.#response(write, String(status))];
  }

  #commandsIn(write: Write): readonly Message[] {
    const commands = replyOf(() => [...this.#commands.requests(write.bytes)]);
    if (Array.isArray(commands))
      return commands.map((words) => this.#request(write, redisCommandOf(words)));
    this.#protocol = 'other';
    return [this.#data(write, raw(write.bytes))];
  }

  #repliesIn(write: Write): readonly Message[] {
    return this.#replies.repliesIn(write.bytes).map(({ text, bytes, isPushed }) => ({
      ...(isPushed
        ? this.#data(write, { name: 'message', text, isRead: false })
        : this.#response(write, text)),
      bytes,
    }));
  }

  #postgresMessagesIn(write: Write): readonly Message[] {
    const found = this.#parsePostgres(write);
    if (found === null) return [this.#data(write, raw(write.bytes))];
    return found.map(({ end, ...fields }, at) => {
      const bytes = end - (found[at - 1]?.end ?? 0);
      const place = { bytes, connection: this.#connection };
      if (fields.role === 'response')
        return { ...this.#response(write, fields.result), ...fields, ...place };
      const { content, ...others } = fields;
      const message = { ...this.#data(write, content), ...others, ...place };
      if (message.role === 'request') this.unanswered.push(message);
      return message;
    });
  }

  /** Returns null, and stops parsing this connection, if the write does not follow the protocol. */
  #parsePostgres({ direction, bytes, atMs }: Write): readonly PostgresMessage[] | null {
    this.#postgres ??= new PostgresDialog();
    try {
      if (direction === 'responses') return this.#postgres.responsesIn(bytes);
      return this.#postgres.requestsIn(bytes, atMs);
    } catch (error) {
      if (Object(error).name !== 'RangeError') throw error;
      this.#protocol = 'other';
      return null;
    }
  }

  #request(write: Write, content: Content): Message {
    const request = { ...this.#data(write, content), role: 'request' } as const;
    this.unanswered.push(request);
    return request;
  }

  #response(write: Write, result: string): Message {
    const request = this.unanswered.shift();
    if (request !== undefined) return { ...request, role: 'response', result };
    return this.#data(write, { name: 'data', text: result, isRead: false });
  }

  #data({ direction, originOf }: Write, content: Content): Message {
    const { name, sql } = content;
    const ofRedis = this.#protocol === 'redis' ? { method: name } : undefined;
    const origin = originOf(sql === undefined ? ofRedis : { sql, isFirst: !this.#hasSentSql });
    this.#hasSentSql ||= sql !== undefined;
    const message = { ...content, role: 'data', peer: this.receivers[direction], origin } as const;
    // HTTP clients take any connection from a pool, so its name would tell the reader nothing.
    const isNamed = this.#protocol !== 'http' && !this.#connection.endsWith('#1');
    return isNamed ? { ...message, laterConnection: this.#connection } : message;
  }
}

function protocolOf(bytes: Buffer): Protocol {
  if (httpRequestIn(bytes) !== null) return 'http';
  if (openingIn(bytes) !== null) return 'postgres';
  if (beginsSmtpGreeting(bytes)) return 'smtp';
  return beginsRedisCommand(bytes) ? 'redis' : 'other';
}

function raw(bytes: Buffer): Content {
  const text = excerptOf(bytes.toString('latin1'), 40);
  const isBinary = /^<\d+ bytes>$/.test(text) || text === '';
  return { name: 'data', text: isBinary ? formatHex(bytes) : `"${text}"`, isRead: false };
}

function formatHex(bytes: Buffer): string {
  const pairs = bytes.toString('hex', 0, hexBytesMax).replaceAll(/..(?!$)/g, '$& ');
  return `<${formatBytes(bytes.length)}: ${pairs}${bytes.length > hexBytesMax ? ' …' : ''}>`;
}
