/** The grammar of durations. It throws nothing, so that the dashboard can use it without the table of errors. */

/** Milliseconds of one unit. */
const units: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1_000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
  [/^(?:w|weeks?)$/, 604_800_000],
];

const DURATION_PART = /(\d{1,15})(?:\.(\d{1,6}))? ?([a-z]{1,12}) ?/g;
const DURATION = new RegExp(`^(?:${DURATION_PART.source}){1,${units.length}}$`);
const NUMBER = '[\\d.]{1,22}';
/** Without years and months, whose length varies. */
const ISO_8601 = new RegExp(
  `^P(?:${NUMBER}W)?(?:${NUMBER}D)?(?:T(?=\\d)(?:${NUMBER}H)?(?:${NUMBER}M)?(?:${NUMBER}S)?)?$`,
);

/** Whether the text has the form of a duration, rather than of a time. */
export function isDuration(typed: string): boolean {
  return DURATION.test(normalize(typed));
}

/** Words may have capitals. A single letter may not, because `M` is a month in systemd. */
function normalize(typed: string): string {
  const text = typed.trim();
  if (ISO_8601.test(text)) return text.replaceAll(/[PT]/g, '').toLowerCase();
  return text.replaceAll(/[a-z]{2,}/gi, (word) => word.toLowerCase());
}

export function durationMsOf(typed: string): number | undefined {
  const text = normalize(typed);
  if (!DURATION.test(text)) return undefined;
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
