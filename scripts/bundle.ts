/**
 * Bundles the dashboard and the `rollcall` command of a clone from their sources. Unbundled, every command spends most
 * of its time loading more than 500 modules. Vitest calls `setup` before the end-to-end tests, so they never test stale
 * code.
 */
import { join } from 'node:path';
import { build, type OutputAsset, type OutputChunk, type Plugin } from 'rolldown';
import { buildDashboard } from './dashboard.ts';
import { sources } from './package/bundle.ts';
import { root } from './package/workspace.ts';

export const bundleDirectory: string = join(root, 'packages/cli/dist/bundle');

/** `import` reads every export of `node:http`, and so loads Node's `fetch` library: a fifth of a command's time. */
const lazyHttp: Plugin = {
  name: 'lazy-http',
  resolveId: { filter: { id: /^node:http$/ }, handler: () => '\0http.cjs' },
  load: { filter: { id: /^\0http\.cjs$/ }, handler: () => "module.exports = process.getBuiltinModule('node:http');" },
};

export async function setup(): Promise<void> {
  await bundleClone();
}

export async function bundleClone(): Promise<(OutputChunk | OutputAsset)[]> {
  const page = await buildDashboard();
  const { output } = await build({
    ...sources,
    input: {
      main: sources.input.cli,
      'search-main': sources.input.search,
      'login-main': sources.input.login,
      'run-main': sources.input.wrapper,
      'challenge-main': sources.input.challenge,
    },
    plugins: [lazyHttp],
    // Upgrade tests replace the version in the bundle, so it must stay in one place.
    optimization: { inlineConst: false },
    // Node reads, hashes and scans the source at each start. That is quickest for short ASCII text.
    output: { dir: bundleDirectory, chunkFileNames: 'chunk-[name].js', comments: false, charset: 'ascii' },
  });
  return [...output, ...page.output];
}

if (import.meta.main) await setup();
