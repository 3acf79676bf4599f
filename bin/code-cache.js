// Loads a bundle together with the code that V8 has compiled for it in earlier runs, because compiling
// takes longer than most commands. Node 20 has no such cache. The file is next to the bundle, so only
// those who can change the program can change its cache, and both are uninstalled together.
//
//   CRC-32 of the bundle and of the rest of the file | uses, separated by spaces | line break | code

const fs = require('node:fs');
const { createRequire, enableCompileCache, wrap } = require('node:module');
const { dirname } = require('node:path');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

const checksumBytes = 4;

/**
 * Returns the exports of the bundle. V8 compiles a function when it is first called, so the first
 * successful run of each `use`, which is one word, adds its functions to the cache.
 */
exports.requireCached = function requireCached(bundle, use) {
  const file = `${bundle}.${process.version}-${process.arch}.cache`;
  const source = fs.readFileSync(bundle);
  const cache = readCache(file, source);
  const canSave = isWritable(dirname(bundle));
  // Node 22 and later cache all that `require` loads, in the temporary directory.
  enableCompileCache?.();
  if (cache === null && !canSave) return require(bundle);

  const script = new Script(wrap(source.toString()), { filename: bundle, cachedData: cache?.code });
  const uses = cache === null || script.cachedDataRejected ? [] : cache.uses;
  if (canSave && !uses.includes(use))
    afterSuccess(() => writeCache(file, source, [...uses, use], script.createCachedData()));
  const loaded = { exports: {} };
  script.runInThisContext()(loaded.exports, createRequire(bundle), loaded, bundle, dirname(bundle));
  return loaded.exports;
};

/** Not if the program has changed flags of V8, because other runs could not use its code. */
function afterSuccess(save) {
  const { cachedDataVersionTag } = require('node:v8');
  const tag = cachedDataVersionTag();
  process.once('exit', (exitCode) => {
    if (exitCode === 0 && cachedDataVersionTag() === tag) save();
  });
}

/** V8 itself compares only the length of the source, and would execute damaged code. */
function readCache(file, source) {
  try {
    const bytes = fs.readFileSync(file);
    const body = bytes.subarray(checksumBytes);
    if (bytes.readUInt32LE() !== crc32(body, crc32(source))) return null;
    const lineEnd = body.indexOf('\n');
    return { uses: body.toString('utf8', 0, lineEnd).split(' '), code: body.subarray(lineEnd + 1) };
  } catch {
    return null;
  }
}

/** Need not be atomic: a file that is incomplete has the wrong checksum. */
function writeCache(file, source, uses, code) {
  try {
    const bytes = Buffer.concat([
      Buffer.alloc(checksumBytes),
      Buffer.from(`${uses.join(' ')}\n`),
      code,
    ]);
    bytes.writeUInt32LE(crc32(bytes.subarray(checksumBytes), crc32(source)));
    // It may belong to another user.
    fs.rmSync(file, { force: true });
    fs.writeFileSync(file, bytes, { flag: 'wx', mode: 0o644 });
  } catch {
    // The command has succeeded, also if the disk is full. The next one tries again.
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
