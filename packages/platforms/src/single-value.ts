/** Keys in a store that holds one value: the members of a JSON object. */
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import { type Entries, isHandOver, PlatformError, type StoredSecret, WHOLE_VALUE } from './secret-store.ts';

type Members = Readonly<Record<string, unknown>>;
type Changes = ReadonlyMap<string, Uint8Array | null>;

/** The whole value, and its members if it is a JSON object. */
export function entriesOfValue(value: Uint8Array): Entries {
  return new Map([...entriesOfMembers(parseMembers(decodeUtf8(value) ?? '') ?? {}), [WHOLE_VALUE, value]]);
}

export function entriesOfMembers(members: Members): Entries {
  const textOf = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value));
  return new Map(Object.entries(members).map(([key, value]) => [key, utf8(textOf(value))]));
}

export function changedValue(changes: Changes, over: StoredSecret | undefined): string {
  const whole = changes.get(WHOLE_VALUE);
  if (whole) return Buffer.from(whole).toString();
  const before = Buffer.from(over?.entries.get(WHOLE_VALUE) ?? [])
    .toString()
    .trim();
  const members = whole === null || before === '' || isHandOver(before) ? {} : parseMembers(before);
  if (members === undefined)
    throw new PlatformError(
      'misconfigured',
      'the setting content lists keys, but the stored value is not a JSON object',
    );
  return JSON.stringify(changedMembers(changes, members));
}

export function changedMembers(changes: Changes, members: Members): Members {
  const next = new Map(Object.entries(members));
  for (const [key, value] of changes) {
    if (value === null) next.delete(key);
    else next.set(key, Buffer.from(value).toString());
  }
  return Object.fromEntries(next);
}

/** Long numbers keep their digits, because the agent writes the members of others back. */
export function parseMembers(text: string): Members | undefined {
  try {
    const value: unknown = JSON.parse(text, /[:,[]\s*-?[\d.]{16}/.test(text) ? keepDigits : undefined);
    return typeof value === 'object' && text.trimStart().startsWith('{') ? (value as Members) : undefined;
  } catch {
    return undefined;
  }
}

function keepDigits(_key: string, value: unknown, { source = '' }: { source?: string } = {}): unknown {
  const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };
  return typeof value === 'number' && String(value) !== source ? rawJSON(source) : value;
}
