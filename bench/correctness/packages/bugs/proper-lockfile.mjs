// A lock without a rival is never compromised. The holder need not finish: after its clock has jumped, the
// lock that it has left in a crash can look fresh for an hour.

export const options = {
  programs: { holder: { file: new URL('../programs/lockfile-holder.mjs', import.meta.url) } },
};

export const test = ({ sleep }) => sleep(10_000);
