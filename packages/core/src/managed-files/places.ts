/** A place is a setting of a managed file that root has approved. The agent writes nowhere else. */
import type { Copy } from './copies.ts';

export interface Place {
  /** As in `Copy`. A name that the file has twice is two places. */
  readonly name: string;
  /** The setting of the user that changes with this password. */
  readonly user?: string | undefined;
  /** The user that changes with this password is a place of its own, as a rule in another file. */
  readonly hasUserElsewhere?: true | undefined;
  /** The characters before and after the value. Absent for the variable of a list. */
  readonly between?: string | undefined;
}

export interface Approval {
  readonly places: readonly Place[];
  /** The names of the copies that must keep their value. */
  readonly skipped: readonly string[];
  /** Each copy in this file that root has skipped, with the version that it had. */
  readonly kept?: readonly { readonly name: string; readonly version: number }[] | undefined;
}

export interface Located {
  /** The copies that may change. */
  readonly copies: readonly Copy[];
  /** The names with fewer copies than places, and those with more. */
  readonly lost: readonly string[];
  readonly ambiguous: readonly string[];
}

export function placeOf({ name, userSetting, hasUserElsewhere, isList, layer: { text }, from, to }: Copy): Place {
  const between = [text[from - 1], text[to]].map((one = ' ') => (/[!-~]/.test(one) ? one : ' ')).join('');
  return {
    name,
    user: userSetting,
    ...(hasUserElsewhere && { hasUserElsewhere }),
    between: isList ? undefined : between,
  };
}

/**
 * `isKnown`: the file has had this value. Any other value is only the hub's word, which could include the text around the
 * secret, so it must also stand between the approved characters.
 */
export function locate(found: readonly Copy[], places: readonly Place[], isKnown: (copy: Copy) => boolean): Located {
  const groups = [...Map.groupBy(places, ({ name }) => name)].map(([name, same]) => {
    const fits = (copy: Copy): boolean =>
      (!copy.opening && isKnown(copy)) || same.some(({ between }) => between === placeOf(copy).between);
    const copies = found
      .filter((copy) => copy.name === name && fits(copy))
      .map((copy) => (same.some(({ user }) => user === copy.userSetting) ? copy : { ...copy, user: undefined }))
      .map((copy): Copy => (same.some((one) => one.hasUserElsewhere) ? { ...copy, hasUserElsewhere: true } : copy));
    return { name, copies, surplus: copies.length - same.length };
  });
  // No program depends on a comment.
  const needed = groups.filter(({ name }) => !name.startsWith('#'));
  return {
    copies: groups.flatMap(({ copies, surplus }) => (surplus > 0 ? [] : copies)).sort((a, b) => a.line - b.line),
    lost: needed.filter(({ surplus }) => surplus < 0).map(({ name }) => name),
    ambiguous: needed.filter(({ surplus }) => surplus > 0).map(({ name }) => name),
  };
}
