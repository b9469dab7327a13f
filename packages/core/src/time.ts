/** Times and durations. Messages use RFC 3339; people may also type the shorter forms of `parseTime`. */
import { durationMsOf, isDuration } from './duration.ts';
import { RollcallError } from './errors.ts';

/** A time of day needs a zone, because the operator and the hub are often in different ones. */
const TYPED_TIME =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d{1,9})?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?))?$/i;
const RFC3339_PATTERN = /^(\d{4}-\d\d-\d\d)[Tt](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(?:[Zz]|([+-])(\d\d):(\d\d))$/;

/** The last time with a four-digit year, which is the limit of RFC 3339. */
const LAST_MS = Date.UTC(9999, 11, 31, 23, 59, 59, 999);

export { isDuration };

/** Milliseconds of a duration such as `250ms`, `1h30m`, `1.5h`, `2 weeks` or `P30D`. Throws `malformed_time`. */
export function parseDuration(text: string): number {
  const ms = typeof text === 'string' ? durationMsOf(text) : undefined;
  if (ms === undefined) throw new RollcallError('malformed_time');
  return ms;
}

/**
 * Unix milliseconds of a time with its zone, of the start of a date in UTC, or of a duration counted from `nowMs`. Ignores fractions of a
 * millisecond. Refuses leap seconds, which Unix time does not have. Throws `malformed_time`.
 */
export function parseTime(text: string, nowMs: number): number {
  const atMs = isDuration(text) ? nowMs + parseDuration(text) : parseTypedTime(text);
  if (!(atMs >= 0 && atMs <= LAST_MS)) throw new RollcallError('malformed_time');
  return atMs;
}

function parseTypedTime(text: string): number {
  const [, date = '', clock = '00:00', seconds = ':00', hours = '+00', minutes = '00'] = TYPED_TIME.exec(text) ?? [];
  return parseInstant(`${date}T${clock}${seconds}${hours}:${minutes}`);
}

/** Unix milliseconds of an RFC 3339 time. Throws `malformed_time`. */
export function parseInstant(text: string): number {
  const match = RFC3339_PATTERN.exec(text);
  if (match === null) throw new RollcallError('malformed_time');
  const [, date, clock, fraction = '', sign, offsetHours = '00', offsetMinutes = '00'] = match;
  const written = `${date}T${clock}`;
  const localMs = Date.parse(`${written}Z`);
  // Date.parse accepts 24:00:00 and February 30. Its result then differs from the text.
  if (!Number.isFinite(localMs) || !new Date(localMs).toISOString().startsWith(written))
    throw new RollcallError('malformed_time');
  if (Number(offsetHours) > 23 || Number(offsetMinutes) > 59) throw new RollcallError('malformed_time');
  const offsetMs = (Number(offsetHours) * 60 + Number(offsetMinutes)) * 60_000;
  const milliseconds = Number(fraction.slice(0, 3).padEnd(3, '0'));
  return localMs + milliseconds - (sign === '-' ? -offsetMs : offsetMs);
}

/** RFC 3339 in UTC, with milliseconds. */
export function encodeTime(atMs: number): string {
  return new Date(atMs).toISOString();
}
