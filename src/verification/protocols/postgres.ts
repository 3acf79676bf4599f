// Describes the statements and results of a connection to PostgreSQL, in the simple and the extended
// protocol. A request is everything that the client sends before it waits: a Query, or the frames up to a
// Sync or a final Flush. Its response ends with an error, or with the last frame that the request asks for.

import { type Content, excerptOf, handshake, type SqlError } from './message.ts';
import { FieldReader, type Frame, FrameReader, openingIn } from './postgres-frames.ts';
import { describeSql } from './sql.ts';

/** A message that ends in a write. `end` is its offset there. */
export type PostgresMessage = { readonly end: number } & (
  | { readonly role: 'request' | 'data'; readonly content: Content; readonly error?: SqlError }
  | {
      readonly role: 'response';
      readonly result: string;
      readonly error?: SqlError;
      readonly confirmsCommit?: boolean;
      readonly isSuperuser?: boolean;
    }
);

/** A request that the server has not finished. */
interface Awaited extends Pick<Content, 'name' | 'isRead'> {
  /**
   * How many frames of `completions` the server still has to send. Null if it ends with ReadyForQuery
   * instead, or with the single byte that accepts or declines encryption.
   */
  remaining: number | null;
  readonly isNegotiation?: boolean;
  /** True after an error, which is passed on before ReadyForQuery arrives. */
  isAnswered?: boolean;
}

/** Each Parse, Bind, Close, Describe and Execute ends with exactly one frame of these types. */
const completions = '123TnCIs';
const valuesShown = 4;
const valueLengthMax = 20;
const greeting: Content = { name: handshake, text: 'startup', isRead: true };

export class PostgresDialog {
  readonly #requests = new FrameReader();
  readonly #responses = new FrameReader();
  #hasStarted = false;
  /** The prepared statements and the portals, by their names. */
  readonly #statements = new Map<string, Content>();
  readonly #portals = new Map<string, Content>();
  /** What the client has sent since its previous request. */
  #batch = { frames: 0, executed: [] as Content[], parsed: null as Content | null };
  readonly #awaited: Awaited[] = [];
  #result = { rows: 0, firstRow: '', text: '' };
  /** When the client began its current transaction or statement. */
  #busySinceMs = 0;
  #isIdle = true;
  #isInTransaction = false;
  /** The server reports this at the start of the session, and whenever it changes. */
  #role: { readonly isSuperuser?: boolean } = {};

  /** Null unless the server waits for the next statement of a transaction, which may have failed. */
  get transactionSinceMs(): number | null {
    return this.#isInTransaction && this.#awaited.length === 0 ? this.#busySinceMs : null;
  }

  /** Throws a RangeError if the bytes do not follow the protocol, as `responsesIn` does. */
  requestsIn(bytes: Buffer, atMs: number): readonly PostgresMessage[] {
    if (this.#isIdle) this.#busySinceMs = atMs;
    this.#isIdle = false;
    if (!this.#hasStarted) return this.#openingIn(bytes);
    const messages: PostgresMessage[] = [];
    for (const frame of this.#requests.frames(bytes)) {
      const message = this.#onRequestFrame(frame, frame.end === bytes.length);
      if (message !== null) messages.push(message);
    }
    return messages;
  }

  responsesIn(bytes: Buffer): readonly PostgresMessage[] {
    if (this.#awaited[0]?.isNegotiation) {
      this.#awaited.shift();
      return [{ role: 'response', result: bytes.toString('latin1', 0, 1), end: bytes.length }];
    }
    const messages: PostgresMessage[] = [];
    for (const frame of this.#responses.frames(bytes))
      messages.push(...this.#onResponseFrame(frame));
    return messages;
  }

  #openingIn(bytes: Buffer): readonly PostgresMessage[] {
    const opening = openingIn(bytes);
    if (opening?.length !== bytes.length) throw new RangeError('the first write is not one packet');
    const { kind, length: end } = opening;
    if (kind === 'cancel')
      return [
        { role: 'data', content: { name: 'cancel', text: 'a cancel request', isRead: false }, end },
      ];
    this.#hasStarted = kind === 'startup';
    this.#awaited.push({ ...greeting, remaining: null, isNegotiation: !this.#hasStarted });
    return [{ role: 'request', content: greeting, end }];
  }

  #onRequestFrame({ type, body, end }: Frame, isLast: boolean): PostgresMessage | null {
    const fields = new FieldReader(body);
    const batch = this.#batch;
    if ('PBCDE'.includes(type)) batch.frames += 1;
    if (type === 'P') {
      const name = fields.text();
      batch.parsed = statementOf(fields.text());
      this.#statements.set(name, batch.parsed);
    }
    if (type === 'B') this.#bind(fields);
    if (type === 'E')
      batch.executed.push(this.#portals.get(fields.text()) ?? statementOf('EXECUTE'));
    if (type === 'Q') batch.executed.push(statementOf(fields.text()));
    if (type === 'd')
      return {
        role: 'data',
        content: { name: 'COPY data', text: 'COPY data', isRead: false },
        end,
      };
    const endsWithReady = 'QSF'.includes(type);
    if (!endsWithReady && !(type === 'H' && isLast && batch.frames > 0)) return null;
    const content = contentOfBatch(batch.executed, batch.parsed);
    this.#awaited.push({ ...content, remaining: endsWithReady ? null : batch.frames });
    this.#batch = { frames: 0, executed: [], parsed: null };
    return { role: 'request', content, end };
  }

  #bind(fields: FieldReader): void {
    const portal = fields.text();
    const statement = this.#statements.get(fields.text()) ?? statementOf('EXECUTE');
    fields.list(() => fields.integer(2));
    const values = fields.list(() => fields.value());
    const parameters = values.length === 0 ? '' : ` [${formatValues(values)}]`;
    this.#portals.set(portal, { ...statement, text: statement.text + parameters });
  }

  #onResponseFrame({ type, body, end }: Frame): readonly PostgresMessage[] {
    const fields = new FieldReader(body);
    const [awaited] = this.#awaited;
    if (type === 'A') return [notificationOf(fields, end)];
    if (type === 'E') return [this.#onError(fields, end)];
    if (type === 'Z') return this.#onReady(body.toString('latin1') === 'I', end);
    if (type === 'S' && fields.text() === 'is_superuser')
      this.#role = { isSuperuser: fields.text() === 'on' };
    if (type === 'D' && ++this.#result.rows === 1)
      this.#result.firstRow = formatValues(fields.list(() => fields.value()));
    if (type === 'C' || type === 's') this.#onComplete(type === 'C' ? fields.text() : 'FETCH');
    if (!awaited?.remaining || !completions.includes(type) || --awaited.remaining > 0) return [];
    this.#awaited.shift();
    return [{ role: 'response', result: this.#takeResult(), end, ...this.#role }];
  }

  /** `tag` is PostgreSQL's summary of a statement, such as `UPDATE 1`. */
  #onComplete(tag: string): void {
    const { rows, firstRow, text } = this.#result;
    const isQuery = /^(SELECT|FETCH|SHOW)\b/.test(tag);
    const count = rows === 0 ? 'no rows' : `${rows} rows`;
    // A tag without a count only repeats the statement, unless a COMMIT has rolled back.
    const isEcho = !/\d$/.test(tag) && !(tag === 'ROLLBACK' && this.#awaited[0]?.name === 'COMMIT');
    const summary = isEcho ? text : tag.replace('INSERT 0 ', 'INSERT ');
    const shown = rows === 1 ? `(${firstRow})` : isQuery ? count : summary;
    this.#result = { rows: 0, firstRow: '', text: shown };
  }

  #onError(fields: FieldReader, end: number): PostgresMessage {
    const parts = new Map<string, string>();
    for (let part = fields.text(); part !== ''; part = fields.text())
      parts.set(part.charAt(0), part.slice(1));
    const severity = parts.get('V') ?? 'ERROR';
    const code = parts.get('C') ?? '';
    const text = `${severity} ${code}: ${parts.get('M')}`;
    const error = { code, text, isFatal: severity !== 'ERROR', busySinceMs: this.#busySinceMs };
    const [awaited] = this.#awaited;
    this.#takeResult();
    if (awaited === undefined || awaited.isAnswered)
      return {
        role: 'data',
        content: { name: `${severity} ${code}`, text, isRead: false },
        error,
        end,
      };
    if (awaited.remaining === null) awaited.isAnswered = true;
    else this.#awaited.shift();
    return { role: 'response', result: text, error, end };
  }

  /** After an error, the server skips all requests up to the next Sync, so they all end here. */
  #onReady(isIdle: boolean, end: number): readonly PostgresMessage[] {
    const last = this.#awaited.findIndex(({ remaining }) => remaining === null);
    const ended = this.#awaited.splice(0, last + 1).filter(({ isAnswered }) => !isAnswered);
    this.#isInTransaction = !isIdle;
    this.#isIdle = isIdle && this.#awaited.length === 0;
    return ended.map(({ name, isRead, remaining }) => ({
      role: 'response',
      result: remaining === null ? this.#takeResult() : 'skipped',
      confirmsCommit: isIdle && !isRead && name !== 'ROLLBACK',
      end,
      ...this.#role,
    }));
  }

  #takeResult(): string {
    const { text } = this.#result;
    this.#result = { rows: 0, firstRow: '', text: '' };
    return text || 'OK';
  }
}

function statementOf(sql: string): Content {
  return { ...describeSql(sql), sql };
}

function contentOfBatch(executed: readonly Content[], parsed: Content | null): Content {
  const [first] = executed;
  if (first === undefined && parsed === null) return { name: 'Sync', text: 'Sync', isRead: true };
  if (first === undefined)
    return { ...parsed, name: 'prepare', text: `prepare ${parsed?.text}`, isRead: true };
  const more = executed.length > 1 ? ` and ${executed.length - 1} more` : '';
  return { ...first, text: first.text + more, isRead: executed.every(({ isRead }) => isRead) };
}

function notificationOf(fields: FieldReader, end: number): PostgresMessage {
  fields.integer(4);
  const channel = fields.text();
  const payload = formatValues([Buffer.from(fields.text())]);
  const content = { name: 'notification', text: `NOTIFY ${channel}, ${payload}`, isRead: false };
  return { role: 'data', content, end };
}

/** Formats parameters or columns. Binary values are shown by their size. */
function formatValues(values: readonly (Buffer | null)[]): string {
  const shown = values.slice(0, valuesShown).map((value) => {
    if (value === null) return 'NULL';
    const text = excerptOf(value.toString('latin1'), valueLengthMax);
    return /^(-?[\d.]+|<\d+ bytes>)$/.test(text) ? text : `'${text}'`;
  });
  return [...shown, ...(values.length > valuesShown ? ['…'] : [])].join(', ');
}
