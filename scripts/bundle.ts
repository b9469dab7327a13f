/**
 * Bundles the dashboard and the `rollcall` command of a clone from their sources. Unbundled, every command spends most
 * of its time loading more than 500 modules. Vitest calls `setup` before the end-to-end tests, so they never test stale
 * code.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type OutputAsset, type OutputChunk } from 'rolldown';
import { buildDashboard } from './dashboard.ts';
import { chunkFormat, sources } from './package/bundle.ts';
import { root } from './package/workspace.ts';

export const bundleDirectory: string = join(root, 'packages/cli/dist/bundle');
const LOADER = 'cached-loader.cjs';

/** Vitest calls this for each project of a run, each time on a new copy of this module. */
export async function setup(): Promise<void> {
  const shared = globalThis as { rollcallBundle?: Promise<unknown> };
  shared.rollcallBundle ??= bundleClone();
  await shared.rollcallBundle;
}

export async function bundleClone(): Promise<(OutputChunk | OutputAsset)[]> {
  const page = await buildDashboard();
  const { output } = await build({
    ...sources,
    input: {
      main: sources.input.cli,
      'search-main': sources.input.search,
      'login-main': sources.input.login,
      'replace-main': sources.input.replace,
      'run-main': sources.input.wrapper,
      'front-main': sources.input.front,
      'challenge-main': sources.input.challenge,
    },
    // Upgrade tests replace the version in the bundle, so it must stay in one place.
    optimization: { inlineConst: false },
    output: {
      ...chunkFormat,
      dir: bundleDirectory,
      entryFileNames: 'entry-[name].js',
      chunkFileNames: 'chunk-[name].js',
    },
  });
  addLoader(output.filter((file) => file.type === 'chunk'));
  return [...output, ...page.output];
}

function addLoader(chunks: readonly OutputChunk[]): void {
  writeFileSync(join(bundleDirectory, 'package.json'), '{ "type": "commonjs" }\n');
  copyFileSync(join(root, 'scripts/package', LOADER), join(bundleDirectory, LOADER));
  for (const { name, fileName } of chunks.filter(({ isEntry }) => isEntry))
    writeFileSync(join(bundleDirectory, `${name}.js`), `require('./${LOADER}')('./${fileName}');\n`);
  // A process of its own has V8's default flags, as a command does.
  const env = { ...process.env, NODE_OPTIONS: '' };
  execFileSync(process.execPath, [LOADER, ...chunks.map(({ fileName }) => fileName)], { cwd: bundleDirectory, env });
}

if (import.meta.main) await setup();
