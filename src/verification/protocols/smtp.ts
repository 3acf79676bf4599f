// Notices when an SMTP server accepts a mail (RFC 5321, section 3.3).

import type { Direction } from '../../foundation/faults/proxy/connection.ts';
import type { Mail } from '../requests/runs/mail.ts';

export function beginsSmtpGreeting(bytes: Buffer): boolean {
  return /^220[ -]/.test(bytes.toString('latin1', 0, 4));
}

export class SmtpDialog {
  /** What the client has sent since the previous mail, or since the server has asked for the data. */
  readonly #sent: Buffer[] = [];
  /** Null unless the client is sending the data of a mail. */
  #recipients: readonly string[] | null = null;

  /** Returns the mail that this write accepts, if any. */
  onWrite(direction: Direction, bytes: Buffer): Mail | null {
    if (direction === 'requests') {
      this.#sent.push(Buffer.from(bytes));
      return null;
    }
    const reply = bytes.toString('latin1');
    const to = this.#recipients;
    if (to === null && !/^354/m.test(reply)) return null;
    const sent = Buffer.concat(this.#sent.splice(0));
    this.#recipients = to === null ? listRecipients(sent.toString()) : null;
    return to !== null && reply.startsWith('250') ? { to, bytes: withoutDots(sent) } : null;
  }
}

/** An earlier MAIL command belongs to a mail that the client has given up. */
function listRecipients(commands: string): readonly string[] {
  const latest = commands.split(/^MAIL FROM:/im).at(-1) ?? '';
  return Array.from(latest.matchAll(/^RCPT TO: ?<(.*?)>/gim), ([, address = '']) => address);
}

/** The data ends with a line that has only a dot, and other lines that begin with a dot get a second one. */
function withoutDots(data: Buffer): Buffer {
  const [lines = ''] = data.toString('latin1').split(/(?<=\r\n)\.\r\n/, 1);
  return Buffer.from(lines.replaceAll(/(?<=^|\r\n)\./g, ''), 'latin1');
}
