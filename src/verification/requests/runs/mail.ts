// Turns a mail into a row, whatever its encodings and its structure of parts are.

import PostalMime, { type Email } from 'postal-mime';
import type { Row } from '../../effects/changes.ts';
import { toJson, toText } from './http-message.ts';

/** A mail that an SMTP server has accepted. */
export interface Mail {
  /** The recipients of the envelope, which include those of `Bcc`. */
  readonly to: readonly string[];
  readonly bytes: Buffer;
}

/** A mail beyond the parser's limits, such as 10,000 parts, is compared as it was sent. */
export async function decodeMail({ to, bytes }: Mail): Promise<Row> {
  const mail: Partial<Email> = await PostalMime.parse(bytes).catch(() => ({ text: toText(bytes) }));
  const { subject, text, html, from, replyTo, attachments = [] } = mail;
  const files = attachments.map(({ filename, mimeType, method, content }) => ({
    filename,
    type: mimeType,
    method,
    content: Buffer.from(content as ArrayBuffer),
  }));
  const cells = {
    to: to.join(', '),
    subject,
    body: text,
    html,
    from: from?.address,
    replyTo: replyTo?.map(({ address }) => address).join(', '),
    attachments: files.length > 0 && toJson(files),
  };
  return Object.fromEntries(Object.entries(cells).filter(([, value]) => value)) as Row;
}
