/** The grammar of durations. It throws nothing, so that the dashboard can use it without the table of errors. */

/** Milliseconds of one unit. Only lowercase, because `M` is a month in systemd. */
const units: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1_000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
  [/^(?:w|weeks?)$/, 604_800_000],
];

const DURATION_PART = /(\d{1,15})(?:\.(\d{1,6}))? ?([a-z]{1,12}) ?/g;
export const DURATION_PATTERN: RegExp = new RegExp(`^(?:${DURATION_PART.source}){1,${units.length}}$`);

export function durationMsOf(text: string): number | undefined {
  if (!DURATION_PATTERN.test(text.trim())) return undefined;
  let ms = 0;
  let previousUnitMs = Infinity;
  for (const [, whole, fraction = '', unit = ''] of text.matchAll(DURATION_PART)) {
    const unitMs = units.find(([names]) => names.test(unit))?.[1] ?? Number.NaN;
    ms += Number(whole) * unitMs + (Number(fraction) * unitMs) / 10 ** fraction.length;
    // Units must decrease, because `1m30m` is a typo.
    if (unitMs >= previousUnitMs || !Number.isSafeInteger(ms)) return undefined;
    previousUnitMs = unitMs;
  }
  return ms;
}
