/**
 * Parses and evaluates the allowed hours of a secret's policy, which limit when the hub may switch hosts or disable a
 * version without an operator. They are weekly ranges of local time, such as `Mon-Fri 09:00-17:00`, and follow the wall
 * clock through daylight saving changes.
 */

const MINUTE_MS = 60_000;
const DAY_MINUTES = 1_440;
const WEEK_MINUTES = 7 * DAY_MINUTES;
/** Every zone changes its offset at a multiple of this. */
const QUARTER_HOUR_MS = 15 * MINUTE_MS;
const DAYS = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'];
const TIMES = /(?:^| )(\d\d?):([0-5]\d)-(\d\d?):([0-5]\d)$/;

/** A range within the week. Both fields are in minutes, and `start` counts from Monday at 00:00. */
interface Range {
  readonly start: number;
  readonly length: number;
}

export interface AllowedHours {
  /** Contains at least one range. */
  readonly ranges: readonly Range[];
  readonly timeZone: string;
}

/**
 * Parses days, times or both, such as `Sat,Sun`, `22:00-06:00` or `Mon-Fri 09:00-17:00`. Returns one range per day, or
 * `undefined` if the text is invalid. A range that passes midnight belongs to the day on which it begins.
 */
export function parseRanges(typed: string): Range[] | undefined {
  const text = normalize(typed);
  const [times = '', fromHour = 0, fromMinute = 0, toHour = 24, toMinute = 0] = TIMES.exec(text) ?? [];
  const from = Number(fromHour) * 60 + Number(fromMinute);
  const to = Number(toHour) * 60 + Number(toMinute);
  const hasInvalidTimes = from >= DAY_MINUTES || to > DAY_MINUTES || from === to;
  if (text === '' || hasInvalidTimes) return undefined;
  const length = to > from ? to - from : to + DAY_MINUTES - from;
  const days = parseDays(text.slice(0, text.length - times.length) || 'mon-sun');
  return days?.map((day) => ({ start: day * DAY_MINUTES + from, length }));
}

/**
 * Rejoins ranges that a shell or YAML has split at a space or comma. Days without times are joined to the times that
 * follow them, so that they do not allow whole days by accident. Returns the ranges, and notes for the operator about
 * each join and each item that may still be incomplete.
 *
 * `mayBePiece` tells whether the item at an index can have resulted from such a split.
 */
export function joinSplitRanges(
  items: readonly string[],
  mayBePiece: (at: number) => boolean,
): { readonly ranges: string[]; readonly notes: string[] } {
  const ranges: string[] = [];
  const notes: string[] = [];
  let days: string[] = [];
  for (const [at, item] of items.entries()) {
    if (mayBePiece(at) && isWholeDays(item)) {
      days.push(item);
      continue;
    }
    const ownDays = normalize(item).replace(TIMES, '');
    const joined = `${days.join(',')}${ownDays === '' ? ' ' : ','}${item}`;
    const count = (text: string): number => new Set(parseDays(normalize(text))).size;
    // Do not join `Sat, Sun, Mon-Fri 18:00-22:00`. Nobody would list all seven days in one range, so these are separate
    // ranges.
    const isRestOfWeek = count(ownDays) > 1 && count(`${days.join(',')},${ownDays}`) === DAYS.length;
    const staysSeparate = days.length === 0 || !mayBePiece(at) || isRestOfWeek || !parseRanges(joined);
    if (staysSeparate) ranges.push(...days, item);
    else {
      ranges.push(joined);
      notes.push(`"${joined}" is read as one range. For whole days, write "${days.join(',')} 00:00-24:00".`);
    }
    days = [];
  }
  ranges.push(...days);
  const pieces = items.filter((item, at) => mayBePiece(at) && ranges.includes(item));
  return { ranges, notes: [...notes, ...pieces.flatMap((piece) => explainPiece(piece, ranges))] };
}

/** Returns a note if an unjoined item lacks days or times that another range has, because it may be half of a range. */
function explainPiece(piece: string, ranges: readonly string[]): string[] {
  if (isWholeDays(piece))
    return ranges.every(isWholeDays) ? [] : [`"${piece}" allows the whole day. To limit it, add its times.`];
  return isEveryDay(piece) && !ranges.every(isEveryDay)
    ? [`"${piece}" applies on every day. To limit it, put its days first.`]
    : [];
}

/** Whether the range has times and no days. */
export function isEveryDay(typed: string): boolean {
  return normalize(typed).replace(TIMES, '') === '';
}

/** Whether the range has days and no times. */
export function isWholeDays(typed: string): boolean {
  return parseDays(normalize(typed)) !== undefined;
}

function normalize(typed: string): string {
  return typed
    .trim()
    .toLowerCase()
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/ ?[-–] ?/g, '-');
}

/** Parses a list such as `mon-wed,sat` into day numbers, where Monday is 0. Returns `undefined` if it is invalid. */
function parseDays(text: string): number[] | undefined {
  const days: number[] = [];
  for (const part of text.split(',')) {
    const [first = -1, last = first, ...rest] = part.trim().split('-').map(indexOfDay);
    if (first < 0 || last < 0 || rest.length > 0) return undefined;
    for (let count = 0; count <= modulo(last - first, 7); count += 1) days.push((first + count) % 7);
  }
  return days;
}

function indexOfDay(name: string): number {
  return name.length < 3 ? -1 : DAYS.findIndex((day) => day.startsWith(name));
}

/**
 * Returns whether the name is `UTC` or a known IANA zone with a slash, such as `Europe/Berlin`. Abbreviations and
 * offsets are refused: `EST` ignores daylight saving, and `BST` would mean Bangladesh.
 */
export function isTimeZone(name: string): boolean {
  if (name.toUpperCase() !== 'UTC' && !name.includes('/')) return false;
  try {
    formatOf(name);
    return true;
  } catch {
    return false;
  }
}

/** Returns the first allowed time at or after `fromMs`. If `hours` is undefined, every time is allowed. */
export function nextAllowedMs(hours: AllowedHours | undefined, fromMs: number): number {
  if (hours === undefined) return fromMs;
  let atMs = fromMs;
  for (;;) {
    const minute = minuteOfWeek(atMs, hours.timeZone);
    if (hours.ranges.some(({ start, length }) => modulo(minute - start, WEEK_MINUTES) < length)) return atMs;
    const wait = Math.min(...hours.ranges.map(({ start }) => modulo(start - minute, WEEK_MINUTES)));
    const opensMs = atMs - (atMs % MINUTE_MS) + wait * MINUTE_MS;
    if (minuteOfWeek(opensMs, hours.timeZone) === (minute + wait) % WEEK_MINUTES) return opensMs;
    // The zone's offset changes before then, and the clock may jump into a range or over it. Advance in small steps.
    atMs = Math.min(opensMs, atMs - (atMs % QUARTER_HOUR_MS) + QUARTER_HOUR_MS);
  }
}

function minuteOfWeek(atMs: number, timeZone: string): number {
  const parts = formatOf(timeZone).formatToParts(atMs);
  const read = (name: string): string => parts.find(({ type }) => type === name)?.value ?? '';
  return indexOfDay(read('weekday').toLowerCase()) * DAY_MINUTES + Number(read('hour')) * 60 + Number(read('minute'));
}

/** Caches formats, which are slow to create. The key is in lowercase, because the names of zones ignore case. */
const formats = new Map<string, Intl.DateTimeFormat>();

function formatOf(timeZone: string): Intl.DateTimeFormat {
  const options = { timeZone, weekday: 'long', hour: 'numeric', minute: 'numeric', hourCycle: 'h23' } as const;
  const format = formats.get(timeZone.toLowerCase()) ?? new Intl.DateTimeFormat('en-US', options);
  formats.set(timeZone.toLowerCase(), format);
  return format;
}

function modulo(value: number, divisor: number): number {
  return ((value % divisor) + divisor) % divisor;
}
