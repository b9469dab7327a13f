/** What the agent tells `rollcall run` about a managed file. Each user with a grant can read it. */
import { wordsOfLength } from '../search/words.ts';
import { concealDigest, tagOf, UNGUESSABLE_BYTES } from './conceal-digest.ts';
import { digestOf, type Earlier, isPassword } from './find-words.ts';
import { settingAt } from './names.ts';
import type { Place } from './places.ts';

export interface SharedFile {
  readonly path: string;
  readonly places: readonly Place[];
  /** The names of the copies that are no places. */
  readonly left: readonly string[];
  /** What the agent has written. Only for a file with a hash, which a wrapper cannot read back. */
  readonly holding?: number | undefined;
  readonly salt: string;
  /** For a variable that systemd has loaded before the agent repaired the file. */
  readonly earlier: readonly { readonly bytes: number; readonly user: string; readonly tag?: string }[];
}

export function conceal(earlier: readonly Earlier[], salt: string): SharedFile['earlier'] {
  return earlier
    .filter(({ isHash }) => !isHash)
    .map(({ bytes, user, digest }) => ({
      bytes,
      user,
      ...concealDigest(digest, bytes, salt),
    }));
}

/** Whether one of these names is this setting, in any section. */
export function namesSetting(names: readonly string[], setting: string): boolean {
  return names.some((name) => name === setting || (!name.startsWith('#') && name.endsWith(`.${setting}`)));
}

/** The earlier versions in a variable. A short one counts by its length, if the variable is a place. */
export function recognizeEarlier(name: string, value: string, { places, salt, earlier }: SharedFile): Earlier[] {
  const line = Buffer.from(`\n${name}=${value}\n`);
  const text = line.toString('latin1');
  const settings = places.flatMap((place) => (place.name.split(' ')[0] === name && place.between ? place.name : []));
  return [...Map.groupBy(earlier, ({ bytes }) => bytes)].flatMap(([bytes, alike]) =>
    [...(settings.length > 0 || bytes >= UNGUESSABLE_BYTES ? wordsOfLength(line, bytes) : [])].flatMap((word) => {
      const secret = word.toString('latin1');
      const from = word.byteOffset - line.byteOffset;
      const digest = digestOf(secret);
      const found = { from, to: from + bytes, escapes: {}, value: { secret, user: '' } };
      const own = tagOf(digest, salt);
      return alike
        .filter(({ tag }) => (tag ? tag === own : settings.includes(settingAt(text, from)) && isPassword(text, found)))
        .map(({ user }) => ({ bytes, digest, user }));
    }),
  );
}
