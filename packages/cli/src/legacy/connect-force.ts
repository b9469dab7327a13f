/** `service connect --force`, which overrides four refusals at once. Each has its own flag since 0.7.0. */

import type { VerbOptions } from '../verb.ts';

export const forceOption: VerbOptions = { flags: '--force', description: '', hidden: true };

const FORCED = { allowTrackedFile: true, replaceReload: true, dropTokenCheck: true, discardContainerData: true };

/** Returns the options with --force replaced by the flags that it stands for. */
export function expandForce<Options extends object>(options: Options): Options {
  const { force, ...others } = options as Options & { readonly force?: boolean };
  return force ? ({ ...others, ...FORCED } as Options) : options;
}
