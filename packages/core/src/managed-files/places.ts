/**
 * Matches the copies of a secret in a managed file (one of the user's own files, in which the agent replaces the
 * secret) against the locations that root has approved. The agent writes nowhere else in the file.
 *
 * A "copy" is one occurrence of the secret. A `Place` is one approved location, identified by the name of its setting.
 */
import type { Copy } from './copies.ts';

export interface Place {
  /** The name of the setting, as in `Copy`. If the file contains the name twice, each occurrence is its own `Place`. */
  readonly name: string;
  /** The name of the setting that contains the user name, which changes together with this password. */
  readonly user?: string | undefined;
  /** Set if the user name that changes with this password is a separate approved location, usually in another file. */
  readonly hasUserElsewhere?: true | undefined;
  /**
   * The character before the value and the character after it, with a space for anything but visible ASCII. Absent for
   * the variable that contains a list's other keys.
   */
  readonly between?: string | undefined;
}

export interface Approval {
  readonly places: readonly Place[];
  /** The names of the copies that must keep their value. */
  readonly skipped: readonly string[];
  /** Each copy in this file that root has skipped, with the version that the copy contained. */
  readonly kept?: readonly { readonly name: string; readonly version: number }[] | undefined;
}

export interface Located {
  /** The copies that may change. */
  readonly copies: readonly Copy[];
  /** The names of settings that have fewer copies than approved locations. */
  readonly lost: readonly string[];
  /** The names of settings that have more copies than approved locations. None of their copies may change. */
  readonly ambiguous: readonly string[];
}

/** Returns the location of a copy, in the form in which an approval stores it. */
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
 * Returns which of the `found` copies are at approved locations, in line order, and which settings have too few or too
 * many copies. Settings in comments are never reported as lost or ambiguous.
 *
 * `isKnown` tells whether the file has contained the copy's value before. Any other value comes only from the hub, and
 * could be chosen to include the text around the secret. A copy of such a value therefore counts only if it also stands
 * between the approved characters.
 */
export function locate(found: readonly Copy[], places: readonly Place[], isKnown: (copy: Copy) => boolean): Located {
  const groups = [...Map.groupBy(places, ({ name }) => name)].map(([name, approved]) => {
    const isAtApprovedPlace = (copy: Copy): boolean =>
      (!copy.opening && isKnown(copy)) || approved.some(({ between }) => between === placeOf(copy).between);
    const copies = found
      .filter((copy) => copy.name === name && isAtApprovedPlace(copy))
      .map((copy) => (approved.some(({ user }) => user === copy.userSetting) ? copy : { ...copy, user: undefined }))
      .map((copy): Copy => (approved.some((one) => one.hasUserElsewhere) ? { ...copy, hasUserElsewhere: true } : copy));
    return { name, copies, surplus: copies.length - approved.length };
  });
  // No program depends on a comment.
  const needed = groups.filter(({ name }) => !name.startsWith('#'));
  return {
    copies: groups.flatMap(({ copies, surplus }) => (surplus > 0 ? [] : copies)).sort((a, b) => a.line - b.line),
    lost: needed.filter(({ surplus }) => surplus < 0).map(({ name }) => name),
    ambiguous: needed.filter(({ surplus }) => surplus > 0).map(({ name }) => name),
  };
}
