/** Builds the dashboard into `packages/dashboard/dist`. */
import { join } from 'node:path';
import { build, defaultClientConditions, type Plugin, type Rolldown } from 'vite';
import { root } from './package/workspace.ts';

/** The functions with which the tables of errors build their remedies. */
const REMEDY_BUILDERS = ['wait', 'decide', 'repair', 'onHub', 'onHost', 'option'];

/** Replaces Vite's code for preloading. The charts and the map need no other files, so there is nothing to preload. */
const withoutPreloading: Plugin = {
  name: 'without-preloading',
  enforce: 'pre',
  load: (id) => (id === '\0vite/preload-helper.js' ? 'export const __vitePreload = (load) => load();' : undefined),
};

/** Builds the dashboard into `outDir`, which is relative to its package, and resolves to the files. */
export async function buildDashboard(outDir = 'dist'): Promise<Rolldown.RolldownOutput> {
  const built = await build({
    root: join(root, 'packages/dashboard'),
    configFile: false,
    logLevel: 'warn',
    plugins: [withoutPreloading],
    resolve: { conditions: ['rollcall-source', ...defaultClientConditions] },
    // Vitest sets NODE_ENV, and the tests must see the same files as users.
    oxc: { jsx: { runtime: 'automatic', importSource: 'preact', development: false } },
    build: {
      outDir,
      emptyOutDir: true,
      // The first versions with `light-dark()` and `AbortSignal.any`.
      target: ['chrome123', 'firefox124', 'safari17.5'],
      modulePreload: { polyfill: false },
      // The styles of the charts and the map are small, and compress better together with the others.
      cssCodeSplit: false,
      // The content security policy forbids `data:` URLs.
      assetsInlineLimit: 0,
      // These functions only build the remedies of errors, so a table of errors that no page uses can be left out.
      rolldownOptions: { treeshake: { manualPureFunctions: REMEDY_BUILDERS } },
    },
  });
  return built as Rolldown.RolldownOutput;
}

if (import.meta.main) await buildDashboard();
