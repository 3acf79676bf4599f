// Translates places in compiled TypeScript to places in the user's source.

/** Lines and columns start at 1, as in stack traces. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export interface Layout {
  readonly text: string;
  /** True if the text has `import` or `export` declarations. */
  readonly isModule: boolean;
  /** Returns the place in the source of a place in `text`. */
  originOf(position: Position): Position;
}

/** The files whose compiled code dsys has loaded. Stack traces show places in that code. */
export const loadedLayouts = new Map<string, Layout>();

/** Returns the place in the user's file for a place in a stack trace. */
export function originOf(path: string, position: Position): Position {
  return loadedLayouts.get(path)?.originOf(position) ?? position;
}
