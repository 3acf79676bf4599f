// A file that is written atomically is never seen incomplete.

export const options = {
  programs: { writer: { file: new URL('../programs/state-writer.mjs', import.meta.url) } },
};
