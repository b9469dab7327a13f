/**
 * The main script of the single executable. The bundle's chunks are embedded as assets and compiled on first use, so an
 * agent spends no memory on the hub's code. Node's own `require` loads only built-in modules here.
 */
const { getAsset } = require('node:sea');
const { compileFunction } = require('node:vm');

const chunks = new Map();

/** `replace` comes from defer-imports.ts. */
function load(id, replace) {
  if (replace) return new Proxy({}, { get: (_, name) => replace(load(id))[name] });
  if (!id.startsWith('./')) return require(id);
  if (!chunks.has(id)) {
    const filename = id.slice('./'.length);
    const chunk = { exports: {} };
    chunks.set(id, chunk);
    const run = compileFunction(getAsset(filename, 'utf8'), ['module', 'exports', 'require'], { filename });
    run(chunk, chunk.exports, load);
  }
  return chunks.get(id).exports;
}

// V8's compilers stay resident once they are used. An agent enables them only when it is busy (adapters/system/save-memory.ts).
if (process.argv[2] === 'agent')
  require('node:v8').setFlagsFromString(
    '--no-sparkplug --no-maglev --no-turbofan --optimize-for-size --regexp-interpret-all --no-regexp-tier-up',
  );

// The hub evaluates this file in its only worker thread. The agent's other processes start under their own names.
if (module.id === '[worker eval]') load('./challenge.js');
else if (process.argv0 === 'rollcall-run') load('./wrapper.js');
else if (process.argv0 === 'rollcall-front') load('./front.js');
else if (process.argv0 === 'rollcall-login') load('./login.js');
else if (process.argv0 === 'rollcall-replace') load('./replace.js');
else load(process.argv0 === 'rollcall-search' ? './search.js' : './cli.js');
