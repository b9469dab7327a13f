/** Reads where a text has a secret, and puts another version there. Every other byte stays. */
import { RollcallError } from '../errors.ts';
import type { KeyList } from '../uses/key-list.ts';
import { findUser, isInComment } from './find-user.ts';
import { editLayers, lineAt } from './layers.ts';
import { digestOf, type Earlier, findPlaces, leadOf, nameAt, type Place } from './places.ts';
import { type Escapes, type Spelled, spell } from './spelling.ts';
import type { Value } from './value.ts';

/** What to look for, and what is known about the text. */
export interface Sought {
  readonly values: readonly Value[];
  readonly earlier?: readonly Earlier[] | undefined;
  /** For each copy, from earlier versions. They count while the number of copies stays the same. */
  readonly escapes?: readonly Escapes[] | undefined;
  readonly list?: KeyList | undefined;
  readonly path?: string;
}

export interface Copy {
  readonly line: number;
  readonly userLine: number | undefined;
  readonly escapes: Escapes;
  /** Several if it is a list of keys. */
  readonly words: readonly Earlier[];
  /** The other version of a key goes here. */
  readonly takesOther: boolean;
}

interface Slot extends Place {
  readonly places: readonly Place[];
  readonly user: Spelled | undefined;
}

const MAX_PLACES = 100;
const BETWEEN_KEYS = /^(?:\\?")?(?:, ?| )(?:\\?")?$/;
const IN_URL = /(?<!jdbc:(?:mariadb|sqlserver)):\/\/[^\s"']*$/;

/** Throws `managed_file_unsupported`, as does `rewrite`. */
export function findCopies(content: Uint8Array, sought: Sought): Copy[] {
  const copies: Copy[] = [];
  editLayers(content, (text, inBase64) => {
    for (const slot of findSlots(text, sought)) {
      const { user } = slot;
      const words = slot.places.map(({ from, to, value }) => ({
        bytes: to - from,
        digest: digestOf(text.slice(from, to)),
        user: value.user,
      }));
      const [line, userLine] = [inBase64 ?? lineAt(text, slot.from), user && (inBase64 ?? lineAt(text, user.from))];
      copies.push({ line, userLine, escapes: slot.escapes, words, takesOther: takesOther(text, slot, sought.list) });
    }
    return text;
  });
  const known = sought.escapes?.length === copies.length ? sought.escapes : [];
  return copies.map((copy, at) => ({ ...copy, escapes: { ...known[at], ...copy.escapes } }));
}

/** `other` is the second key of a list. */
export function rewrite(content: Uint8Array, sought: Sought, next: Value, other?: Value): Buffer {
  const copies = findCopies(content, sought).values();
  return editLayers(content, (text, inBase64) => {
    const edits = new Map<number, { readonly to: number; readonly text: string }>();
    const percent = percentIn(inBase64 === undefined ? sought.path : undefined);
    for (const slot of findSlots(text, sought)) {
      const copy = copies.next().value as Copy;
      const put = ({ from, to, escapes }: Spelled, values: readonly string[]): void => {
        const lead = leadOf(text, from);
        const words = values.map((one) => spell(one, escapes, IN_URL.test(lead) ? percent : undefined));
        if (words.includes(undefined)) throw unsupported(copy, 'the value has a character that may need an escape');
        edits.set(from, { to, text: words.join(words.length > 1 ? separatorAfter(lead, sought.list, copy) : '') });
      };
      const keys = !copy.takesOther || !other ? [next] : sought.list?.variable ? [other] : [next, other];
      put(
        { ...slot, escapes: copy.escapes },
        keys.map(({ secret }) => secret),
      );
      if (!isInComment(text, slot.from)) assertWhole(text, slot, next, copy);
      if (slot.user !== undefined) put(slot.user, [next.user]);
    }
    return [...edits]
      .sort(([a], [b]) => b - a)
      .reduce((whole, [from, edit]) => whole.slice(0, from) + edit.text + whole.slice(edit.to), text);
  });
}

/** Throws if the new secret would stand beside a part of the old version. */
function assertWhole(text: string, slot: Slot, next: Value, copy: Copy): void {
  if (
    next.rest &&
    slot.value.rest?.some((field) => field !== '' && !next.rest?.includes(field) && text.includes(field))
  )
    throw unsupported(copy, 'a field besides the user and the secret changes');
  if (slot.value.user === next.user) return;
  if (slot.user === undefined)
    throw unsupported(copy, 'the user changes, but no single user stands beside the password');
  if (/postg\S*:\/\/\S*$/.test(leadOf(text, slot.from)) && /^@[^\s"'/?]*\/?(?![^\s"'?])/.test(text.slice(slot.to)))
    throw unsupported(copy, 'the URL names no database, so that would change with the user');
}

/** The keys of one list form one slot. */
function findSlots(text: string, { values, earlier = [], list }: Sought): Slot[] {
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

function takesOther(text: string, { from }: Slot, list: KeyList | undefined): boolean {
  if (list === undefined || isInComment(text, from)) return false;
  return list.variable === undefined || nameAt(text, from) === list.variable;
}

function separatorAfter(lead: string, list: KeyList | undefined, copy: Copy): string {
  if (list?.format === 'comma') return ',';
  const [, quote] = (list?.format === 'json' ? /\[\s*(\\?")$/ : /(["'])$/).exec(lead) ?? [];
  if (quote === undefined) throw unsupported(copy, 'the key is not written as a list in quotes');
  return list?.format === 'json' ? `${quote},${quote}` : ' ';
}

/** For cron and systemd, a percent sign has a meaning of its own. */
function percentIn(path = ''): string {
  if (/\/crontab$|\/cron\.d\/|\/spool\/cron\//.test(path)) return '\\%';
  return /\.service$|\.service\.d\/.*\.conf$/.test(path) ? '%%' : '%';
}

function unsupported({ line }: Copy, reason: string): RollcallError {
  return new RollcallError('managed_file_unsupported', { cause: `line ${line}: ${reason}` });
}
