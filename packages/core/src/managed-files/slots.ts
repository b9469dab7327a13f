/** A slot is what changes together: a secret with its user, or the keys of one list. */
import { RollcallError } from '../errors.ts';
import type { KeyList } from '../uses/key-list.ts';
import { findUser } from './find-user.ts';
import { type Earlier, findPlaces, type Place } from './places.ts';
import type { Escapes, Spelled } from './spelling.ts';
import type { Value } from './value.ts';

/** What to look for, and what is known about the text. */
export interface Sought {
  readonly values: readonly Value[];
  readonly earlier?: readonly Earlier[] | undefined;
  /** For each copy, from earlier versions. They count while the number of copies stays the same. */
  readonly escapes?: readonly Escapes[] | undefined;
  readonly list?: KeyList | undefined;
  /** Absent if the text is no file, so that no character has a meaning in it. */
  readonly path?: string;
}

export interface Slot extends Place {
  readonly places: readonly Place[];
  readonly user: Spelled | undefined;
}

const MAX_PLACES = 32;
const BETWEEN_KEYS = /^(?:\\?")?(?:, ?| )(?:\\?")?$/;

export function findSlots(text: string, { values, earlier = [], list }: Sought): Slot[] {
  const places = findPlaces(text, values, earlier);
  if (places.length > MAX_PLACES)
    throw new RollcallError('managed_file_unsupported', { cause: `more than ${MAX_PLACES} copies` });
  const users = [...values, ...earlier].map(({ user }) => user);
  const slots: Slot[] = [];
  for (const place of places) {
    const last = slots.at(-1);
    if (list && last && BETWEEN_KEYS.test(text.slice(last.to, place.from))) {
      const escapes = { ...last.escapes, ...place.escapes };
      slots[slots.length - 1] = { ...last, to: place.to, escapes, places: [...last.places, place] };
    } else slots.push({ ...place, places: [place], user: findUser(text, place, users) });
  }
  return slots;
}
