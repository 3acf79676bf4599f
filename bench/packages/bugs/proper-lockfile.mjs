// A lock without a rival is never compromised.

export const options = {
  programs: { holder: { file: new URL('../programs/lockfile-holder.mjs', import.meta.url) } },
};
