/** Replaces the code of a module when Node loads the module. */
import { registerHooks } from 'node:module';
import type { Patch } from './patch.ts';

export function patchOnLoad({ file, code }: Patch): void {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.endsWith(`/packages/${file}`)) return loaded;
      return { ...loaded, source: code.replaceAll(/\bBUG\(\)/g, 'globalThis.noteBug()') };
    },
  });
}
