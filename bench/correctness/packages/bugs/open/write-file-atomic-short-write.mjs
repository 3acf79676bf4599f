// If write-file-atomic saves a file without an error, the file is complete.

const file = new URL('settings-writer.mjs', import.meta.url);

export const options = {
  programs: { writer: { file, args: ['write-file-atomic'] } },
  faults: ['disk-full'],
};
