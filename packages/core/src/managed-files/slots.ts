/** A slot is what changes together: a secret with its user, or the keys of one list. */
import { RollcallError } from '../errors.ts';
import { findUser } from './find-user.ts';
import { type Earlier, findWords, type Word } from './find-words.ts';
import type { HashSearch } from './hashes.ts';
import { separatorOfLines } from './key-lists.ts';
import type { ValueList } from './secondary.ts';
import type { Spelled } from './spelling.ts';
import type { Value } from './value.ts';

/** What to look for, and what is known about the text. */
export interface Sought {
  readonly values: readonly Value[];
  readonly earlier?: readonly Earlier[] | undefined;
  readonly list?: ValueList | undefined;
  /** Without it, a hash is no copy. */
  readonly hashes?: HashSearch | undefined;
  /** Whether a user without its password is a copy under this name. */
  readonly isUserPlace?: ((name: string) => boolean) | undefined;
  /** Absent if the text is no file, so that no character has a meaning in it. */
  readonly path?: string;
}

export interface Slot extends Word {
  readonly words: readonly Word[];
  readonly user: Spelled | undefined;
  /** Its user has a place of its own, or it needs none. */
  readonly hasUserElsewhere?: true | undefined;
}

const MAX_WORDS = 32;
const BETWEEN_KEYS = /^(?:\\?")?(?:, ?| )(?:\\?")?$/;

export function findSlots(text: string, { values, earlier = [], list }: Sought): Slot[] {
  const words = findWords(text, values, earlier);
  if (words.length > MAX_WORDS)
    throw new RollcallError('managed_file_unsupported', { cause: `more than ${MAX_WORDS} copies` });
  const users = [...values, ...earlier].map(({ user }) => user);
  const slots: Slot[] = [];
  for (const word of words) {
    const last = slots.at(-1);
    if (list && last && continuesList(text, last, word, list)) {
      const escapes = { ...last.escapes, ...word.escapes };
      slots[slots.length - 1] = { ...last, to: word.to, escapes, words: [...last.words, word] };
    } else slots.push({ ...word, words: [word], user: findUser(text, word, users) });
  }
  return slots;
}

/** Returns whether `word` is the next item of the list that `slot` begins. */
function continuesList(text: string, slot: Slot, word: Word, { format }: ValueList): boolean {
  const between = text.slice(slot.to, word.from);
  if (format === 'lines') return between === separatorOfLines(text, { from: slot.from, to: word.to });
  return format !== 'single' && format !== 'elsewhere' && BETWEEN_KEYS.test(between);
}
