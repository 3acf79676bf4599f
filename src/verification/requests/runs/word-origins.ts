// Finds what a request has taken from an earlier response, such as a session's token. On real processes, a
// second run shows that, because it gets another token. In the simulator, it gets the same one.

import { decompressBody, type HttpMessage, type Reply } from './http-message.ts';

/** Shorter ids come from sequences, which a variant shifts. */
const word = /[\w-]{6,}/g;
const bytesMax = 1 << 18;

export class WordOrigins {
  /** For each word, the id of the request whose response had it first. Null if a request had it first. */
  readonly #origins = new Map<string, string | null>();

  /** Returns the words that the request has from responses, with their origins. */
  onRequest(request: HttpMessage): readonly (readonly [word: string, id: string])[] {
    return this.#add(request, null).flatMap((each) => {
      const id = this.#origins.get(each);
      return id ? [[each, id] as const] : [];
    });
  }

  onReply(id: string, reply: Reply): void {
    if (typeof reply !== 'string') this.#add(reply, id);
  }

  #add(message: HttpMessage, id: string | null): readonly string[] {
    const texts = [message.bytes, decompressBody(message)].map((bytes) =>
      bytes.toString('latin1', 0, bytesMax),
    );
    const words = [...new Set(texts.join(' ').match(word))];
    for (const each of words) if (!this.#origins.has(each)) this.#origins.set(each, id);
    return words;
  }
}
