/** Reads `rollcall/run`, which is `true` or `[VARIABLE=VALUE...] [FLAG...] [-- ENTRYPOINT]`. */
import { RollcallError } from '@rollcall/core/errors';
import type { Variable } from './objects.ts';

export const RUN = 'rollcall/run';
/** Only the annotation has this flag, because only the webhook shares a port by default. */
export const NO_SHARING = '--no-share-port';

/** The command's own parser, so that no pod gets flags with which `rollcall run` would exit. */
export interface RunSyntax {
  split(text: string): readonly string[];
  /** Returns the flags as `--NAME` or `--NAME=VALUE`. */
  normalize(flags: readonly string[]): readonly string[];
  check(flags: readonly string[], args: readonly string[]): void;
}

export interface RunWish {
  readonly variables: readonly Variable[];
  readonly flags: readonly string[];
  readonly sharesPort: boolean;
  readonly entrypoint: readonly string[];
}

export function refuse(cause: string): never {
  throw new RollcallError('pod_not_wrapped', { cause });
}

export function readRunWish(text: string, syntax: RunSyntax): RunWish {
  const words = syntax.split(text.trim().replace(/^true(?!\S)/i, ''));
  const ended = [...words, '--'];
  const flagsAt = ended.findIndex((word) => !/^[a-z_]\w*=/i.test(word));
  const dashesAt = ended.indexOf('--');
  const variables = words.slice(0, flagsAt).map((word) => {
    const [name = '', value = ''] = word.split(/=(.*)/s);
    return { name, value };
  });
  const entrypoint = words.slice(dashesAt + 1);
  if (/^-|[\s"',=[]/.test(entrypoint[0] ?? ''))
    refuse(
      `After the two dashes in ${RUN}, write the program and its arguments separated by spaces, for example: -- /bin/server --verbose`,
    );
  const given = words.slice(flagsAt, dashesAt);
  const flags = syntax.normalize(given.filter((word) => word !== NO_SHARING));
  const sharesPort = !given.includes(NO_SHARING);
  if (!sharesPort && flags.includes('--share-port')) refuse(`Remove --share-port or ${NO_SHARING} from ${RUN}.`);
  return { variables, flags, sharesPort, entrypoint };
}

export function flagOf({ flags }: RunWish, name: string): string | undefined {
  return flags.findLast((flag) => flag.startsWith(`${name}=`))?.slice(name.length + 1);
}
