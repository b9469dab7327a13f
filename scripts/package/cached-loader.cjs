/**
 * Loads the chunks beside it, in a clone and in the npm package. The build stores the bytecode of all their functions, while
 * Node's own cache would have only their top level. Without a matching cache, a chunk is compiled as usual.
 */
const { mkdirSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

const cacheDirectory = join(__dirname, `cache-${process.version}-${process.platform}-${process.arch}`);
const CHECKSUM_BYTES = 4;
const chunks = new Map();
let defers = false;

/** `replace` comes from scripts/package/defer-imports.ts. */
function load(id, replace) {
  if (replace && defers) return new Proxy({}, { get: (_, name) => replace(load(id))[name] });
  if (!id.startsWith('./')) return require(id);
  if (!chunks.has(id)) {
    const filename = join(__dirname, id);
    const source = readFileSync(filename);
    const run = compile(source, { filename, cachedData: readCache(id, source) }).runInThisContext();
    const chunk = { exports: {} };
    chunks.set(id, chunk);
    try {
      run(chunk, chunk.exports, load, filename, __dirname);
    } catch (error) {
      // A daemon may only have run out of file descriptors, and must not get half a chunk next time.
      chunks.delete(id);
      throw error;
    }
  }
  return chunks.get(id).exports;
}

function compile(source, options) {
  return new Script(`(function (module, exports, require, __filename, __dirname) {${source}\n})`, options);
}

/** V8 compares only the length of the source, and would run damaged bytecode. */
function checksumOf(source, bytecode) {
  return crc32(bytecode, crc32(source));
}

function readCache(id, source) {
  try {
    const cache = readFileSync(`${cacheDirectory}/${id}.bin`);
    const bytecode = cache.subarray(0, -CHECKSUM_BYTES);
    return cache.readUInt32BE(bytecode.length) === checksumOf(source, bytecode) ? bytecode : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(id) {
  const { setFlagsFromString } = require('node:v8');
  const source = readFileSync(join(__dirname, id));
  setFlagsFromString('--no-lazy');
  const script = compile(source, { filename: id });
  // V8 accepts a cache only with the flags that were set when it was written.
  setFlagsFromString('--lazy');
  const bytecode = script.createCachedData();
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(checksumOf(source, bytecode));
  mkdirSync(cacheDirectory, { recursive: true });
  writeFileSync(`${cacheDirectory}/${id}.bin`, Buffer.concat([bytecode, checksum]));
}

module.exports = (entry) => {
  // A daemon loads its imports at once, because an upgrade can replace these files while it runs.
  defers = entry === './entry-main.js' && !/ (?:hub|agent) (?:start|join|init)\b/.test(process.argv.join(' '));
  return load(entry);
};
// Only the build writes the cache, with `node cached-loader.cjs CHUNK...`.
if (require.main === module) process.argv.slice(2).forEach(writeCache);
