/** Builds the dashboard into `packages/dashboard/dist`. */
import { join } from 'node:path';
import { build, defaultClientConditions, type Rolldown } from 'vite';
import { root } from './package/workspace.ts';

export async function buildDashboard(outDir = 'dist'): Promise<Rolldown.RolldownOutput> {
  const built = await build({
    root: join(root, 'packages/dashboard'),
    configFile: false,
    logLevel: 'warn',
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
    },
  });
  return built as Rolldown.RolldownOutput;
}

if (import.meta.main) await buildDashboard();
