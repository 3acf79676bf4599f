// Describes the WebSocket frame with which a write begins (RFC 6455, section 5.2).

import { type Content, excerptOf } from './message.ts';

const controlFrames: Readonly<Record<number, string>> = { 8: 'close', 9: 'ping', 10: 'pong' };
const shownLength = 40;

export function webSocketFrameIn(bytes: Buffer): Content {
  const [first = 0, second = 0] = bytes;
  const control = controlFrames[first & 0x0f];
  if (control !== undefined)
    return { name: `${control} frame`, text: `${control} frame`, isRead: control !== 'close' };
  const length = second & 0x7f;
  const maskAt = 2 + (length === 126 ? 2 : length === 127 ? 8 : 0);
  const mask = bytes.subarray(maskAt, maskAt + (second & 0x80 ? 4 : 0));
  const payload = bytes.subarray(maskAt + mask.length).subarray(0, length < 126 ? length : 256);
  const unmasked = Buffer.from(payload.map((byte, at) => byte ^ (mask[at % 4] ?? 0)));
  const text = `message ${excerptOf(unmasked.toString('latin1'), shownLength)}`;
  return { name: 'message', text, isRead: false };
}
