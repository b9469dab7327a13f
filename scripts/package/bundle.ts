/** Bundles the sources of the CLI, hub and agent, and their dependencies, into chunks for `loader.cjs`, and builds the dashboard. */
import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { build, type InputOptions, type OutputAsset, type OutputChunk, type OutputOptions } from 'rolldown';
import { buildDashboard } from '../dashboard.ts';
import { deferImports } from './defer-imports.ts';
import { type LockedPackage, lockedPackage, root } from './workspace.ts';

export interface Bundle {
  readonly chunks: readonly { readonly fileName: string; readonly code: string }[];
  /** The built dashboard, relative to the scratch directory. */
  readonly pageFiles: readonly string[];
  /** The third-party packages that contributed code. */
  readonly packages: readonly LockedPackage[];
}

export const sources = {
  cwd: root,
  input: {
    cli: 'packages/cli/src/main.ts',
    search: 'packages/agent/src/adapters/scan/search-main.ts',
    login: 'packages/agent/src/adapters/logins/login-main.ts',
    replace: 'packages/agent/src/adapters/compose/replace-main.ts',
    wrapper: 'packages/run/src/adapters/run-main.ts',
    front: 'packages/run/src/adapters/front-main.ts',
    challenge: 'packages/hub/src/adapters/challenge-main.ts',
  },
  platform: 'node',
  tsconfig: false,
  resolve: {
    conditionNames: ['rollcall-source', 'node', 'default'],
    // Its main file is UMD, which hides its imports from a bundler.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
  },
  // pg loads this optional addon only on request.
  external: ['pg-native'],
  onLog: (level, log, handle) => handle(log.code === 'UNRESOLVED_IMPORT' ? 'error' : level, log),
} satisfies InputOptions;

export const chunkFormat: OutputOptions = {
  // `import` would read every export of a built-in module, and so load parts such as Node's `fetch` library.
  format: 'cjs',
  strict: true,
  dynamicImportInCjs: false,
  comments: false,
  // V8 keeps the source in memory, at twice the size unless it is ASCII.
  charset: 'ascii',
  plugins: [{ name: 'defer-imports', renderChunk: deferImports }],
};

export async function createBundle(scratch: string): Promise<Bundle> {
  const pageDir = join(scratch, 'dashboard');
  const page = await buildDashboard(pageDir);
  const pageFiles = readdirSync(pageDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(scratch, join(parentPath, name)))
    .sort();
  const { output } = await build({ ...sources, write: false, output: chunkFormat });
  const chunks = output.filter((file) => file.type === 'chunk');
  return { chunks, pageFiles, packages: bundledPackages([...output, ...page.output]) };
}

/** Packages whose published files already contain other packages. */
const inlined: Readonly<Record<string, readonly string[]>> = {
  'node_modules/@dagrejs/dagre': ['node_modules/@dagrejs/graphlib'],
};

/** The third-party packages that contributed code to these files. */
export function bundledPackages(files: readonly (OutputChunk | OutputAsset)[]): LockedPackage[] {
  const paths = files
    .flatMap((file) => (file.type === 'chunk' ? Object.entries(file.modules) : []))
    .filter(([, module]) => module.renderedLength > 0)
    .flatMap(([id]) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(relative(root, id))?.[0] ?? [])
    .flatMap((path) => [path, ...(inlined[path] ?? [])]);
  return [...new Set(paths)].sort().map(lockedPackage);
}
