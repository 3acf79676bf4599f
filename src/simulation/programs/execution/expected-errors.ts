// The option `expectedErrors`, with which the user says which errors a fault may cause.

export type ErrorPattern = string | RegExp;

/** What a pattern is compared with. */
export interface ErrorText {
  /** The error's own message, or `exit code N` for an exit without an error. */
  readonly message: string;
  readonly code: string | null;
  readonly isExit?: boolean;
  readonly isAssertion?: boolean;
}

/** A string must be the code, or a part of the message. But `exit code 1` does not match `exit code 10`. */
export function isExpected(error: ErrorText, patterns: readonly ErrorPattern[]): boolean {
  const { message: text, code, isExit, isAssertion } = error;
  // The message of an assertion may quote an expected error among its values.
  const isMatch = (at: number): boolean => (isAssertion ? at === 0 : at >= 0);
  return patterns.some((pattern) => {
    if (typeof pattern === 'string')
      return isExit ? pattern === text : pattern === code || isMatch(text.indexOf(pattern));
    // Unlike `test`, `search` ignores the position that a global expression remembers.
    return [text, code ?? text].some((each) => isMatch(each.search(pattern)));
  });
}
