// Notices when an SMTP server accepts a mail (RFC 5321, section 3.3).

import type { Direction } from '../../../foundation/faults/proxy/connection.ts';
import type { Mail } from './message.ts';

/** Attachments come last, and need not be kept. */
const keptLengthMax = 65_536;

export function beginsSmtpGreeting(bytes: Buffer): boolean {
  return /^220[ -]/.test(bytes.toString('latin1', 0, 4));
}

export class SmtpDialog {
  #sent = '';
  #isInData = false;

  /** Returns the mail that this write accepts, if any. */
  onWrite(direction: Direction, bytes: Buffer): Mail | null {
    if (direction === 'requests') {
      this.#sent += bytes.toString('utf8', 0, Math.max(0, keptLengthMax - this.#sent.length));
      return null;
    }
    const reply = bytes.toString('latin1');
    const endsMail = this.#isInData;
    this.#isInData = /^354/m.test(reply);
    if (!endsMail) return null;
    const to = Array.from(
      this.#sent.matchAll(/^RCPT TO: ?<(.*?)>/gim),
      ([, address]) => address,
    ).join(', ');
    const [, subject = ''] = /^Subject: ?(.*)/im.exec(this.#sent) ?? [];
    const [, text = ''] = /\r\n\r\n(.*)/s.exec(this.#sent) ?? [];
    // Quoted-printable wraps long lines and escapes `=`, which would hide the token in a link.
    const body = /^Content-Transfer-Encoding: *quoted-printable/im.test(this.#sent)
      ? text.replaceAll('=\r\n', '').replaceAll('=3D', '=')
      : text;
    this.#sent = '';
    return reply.startsWith('250') ? { to, subject, body } : null;
  }
}
