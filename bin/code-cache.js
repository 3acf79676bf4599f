// Loads a bundle together with the code that V8 has compiled for it in earlier runs, because compiling
// takes longer than most commands, and a third of a node's start.
//
// A cache is executed, so it is only read from a directory that no other user can write. That directory is
// next to the bundle, where both are uninstalled together, or else in DSYS_HOME.
//
//   CRC-32 of the bundle and of the rest of the file | uses, separated by spaces | line break | code

const fs = require('node:fs');
const { createRequire, enableCompileCache, wrap } = require('node:module');
const { basename, dirname, join, resolve } = require('node:path');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

const checksumBytes = 4;

/**
 * Returns the exports of the bundle. V8 compiles a function when it is first called, so the first run of each
 * `use`, which is one word, adds its functions to the cache. `save` does that, and is null if the cache has
 * them already or cannot be written. `home` is DSYS_HOME.
 */
exports.requireCached = function requireCached(bundle, use, home) {
  const directory = openDirectory([dirname(bundle), home]);
  if (directory === null) return { exports: require(bundle), save: null };
  // Node.js caches what the bundle loads later. Its default place is shared by all users.
  enableCompileCache(directory);

  const file = join(directory, `${basename(bundle)}.${process.version}-${process.arch}`);
  const source = fs.readFileSync(bundle);
  const cache = readCache(file, source);
  const script = new Script(wrap(source.toString()), { filename: bundle, cachedData: cache?.code });
  const uses = cache === null || script.cachedDataRejected ? [] : cache.uses;
  const isDue = !uses.includes(use) && isWritable(directory);
  const save = isDue ? createSave(script, { file, source, uses: [...uses, use] }) : null;
  const loaded = { exports: {} };
  script.runInThisContext()(loaded.exports, createRequire(bundle), loaded, bundle, dirname(bundle));
  return { exports: loaded.exports, save };
};

/** Returns the cache directory in one of the parents, if possible a writable one, or null. */
function openDirectory(parents) {
  let readOnly = null;
  for (const parent of parents) {
    const directory = makePrivate(parent);
    if (directory === null) continue;
    if (isWritable(directory)) return directory;
    readOnly ??= directory;
  }
  return readOnly;
}

/** Creates the cache directory if necessary. Returns null if that fails, or if it is not private. */
function makePrivate(parent) {
  try {
    const directory = resolve(parent, 'code.cache');
    // A command under sudo must not leave a directory that the owner of the parent cannot delete.
    if (!fs.existsSync(directory) && fs.statSync(dirname(directory)).uid === process.geteuid())
      fs.mkdirSync(directory, { mode: 0o700, recursive: true });
    return isPrivate(fs.lstatSync(directory)) ? directory : null;
  } catch {
    return null;
  }
}

/** True if only this user can write it. A symbolic link does not count, because its target may be shared. */
function isPrivate(stats) {
  return stats.uid === process.geteuid() && (stats.mode & 0o022) === 0 && !stats.isSymbolicLink();
}

/** V8 itself compares only the length of the source, and would execute damaged code. */
function readCache(file, source) {
  try {
    const bytes = readPrivate(file);
    const body = bytes.subarray(checksumBytes);
    if (bytes.readUInt32LE() !== crc32(body, crc32(source))) return null;
    const lineEnd = body.indexOf('\n');
    return { uses: body.toString('utf8', 0, lineEnd).split(' '), code: body.subarray(lineEnd + 1) };
  } catch {
    return null;
  }
}

/** Checks the open file, because whoever can write the parent may have replaced the directory since. */
function readPrivate(file) {
  // Opening a named pipe would block.
  const descriptor = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  try {
    return isPrivate(fs.fstatSync(descriptor)) ? fs.readFileSync(descriptor) : Buffer.alloc(0);
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Nothing is saved once the program has changed flags of V8, because other runs could not use that code. */
function createSave(script, cache) {
  const { cachedDataVersionTag } = require('node:v8');
  const tag = cachedDataVersionTag();
  return () => {
    if (cachedDataVersionTag() === tag) writeCache(cache, script.createCachedData());
  };
}

/** Need not be atomic, even if processes write at once: a file that is incomplete has the wrong checksum. */
function writeCache({ file, source, uses }, code) {
  try {
    const bytes = Buffer.concat([
      Buffer.alloc(checksumBytes),
      Buffer.from(`${uses.join(' ')}\n`),
      code,
    ]);
    bytes.writeUInt32LE(crc32(bytes.subarray(checksumBytes), crc32(source)));
    // A file that is not private would keep its owner and its mode.
    fs.rmSync(file, { force: true });
    fs.writeFileSync(file, bytes, { flag: 'wx', mode: 0o600 });
  } catch {
    // The program works without a cache, also if the disk is full. The next run tries again.
    return;
  }
}

function isWritable(directory) {
  try {
    fs.accessSync(directory, fs.constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
