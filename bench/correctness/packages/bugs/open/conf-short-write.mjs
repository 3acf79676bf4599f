// If conf saves a file without an error, the file is complete.

const file = new URL('settings-writer.mjs', import.meta.url);

export const options = {
  programs: { writer: { file, args: ['conf'] } },
  faults: ['disk-full'],
};
