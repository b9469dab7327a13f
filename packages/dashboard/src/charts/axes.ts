/** Ticks, labels and number formats of the charts. */

export interface Tick {
  readonly value: number;
  readonly label: string;
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const timeSteps = [
  ...[10, 30].map((count) => count * SECOND),
  ...[1, 2, 5, 10, 15, 30].map((count) => count * MINUTE),
  ...[1, 2, 3, 6, 12].map((count) => count * HOUR),
  ...[1, 2, 7, 14, 30].map((count) => count * DAY),
];

const compact = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
const fraction = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 2 });
const day = new Intl.DateTimeFormat('en-US', { month: 'short', day: 'numeric', timeZone: 'UTC' });

/** Never rounds a small rate to 0, because operators wait for a true zero. */
export function formatNumber(value: number): string {
  return value < 10 ? fraction.format(value) : Math.round(value).toLocaleString('en-US');
}

/** `Mar 1, 14:02:10 UTC` */
export function formatTime(ms: number): string {
  return `${day.format(ms)}, ${new Date(ms).toISOString().slice(11, 19)} UTC`;
}

/** `40 s`, `1 h` or `1 h 15 min`: the two largest units. */
export function formatDuration(ms: number): string {
  const parts = [
    [Math.floor(ms / DAY), 'd'],
    [Math.floor((ms % DAY) / HOUR), 'h'],
    [Math.floor((ms % HOUR) / MINUTE), 'min'],
    [Math.floor((ms % MINUTE) / SECOND), 's'],
  ] as const;
  const shown = parts.filter(([count]) => count > 0).slice(0, 2);
  return shown.map((part) => part.join(' ')).join(' ') || 'now';
}

/** Round values from 0 to at least `max`. `smallestStep` is 1 for things that are counted. */
export function valueTicks(max: number, smallestStep: number): Tick[] {
  const top = max > 0 ? max : 1;
  const wanted = Math.max(top / 4, smallestStep);
  const power = 10 ** Math.floor(Math.log10(wanted));
  const step = power * ([1, 2, 2.5, 5].find((one) => one * power >= wanted && (one !== 2.5 || power > 1)) ?? 10);
  return multiples(step, 0, Math.ceil(top / step) * step).map((value) => ({ value, label: compact.format(value) }));
}

/** Round times in UTC, as many as fit into `width` pixels. */
export function timeTicks(fromMs: number, toMs: number, width: number): Tick[] {
  const step = timeStep(toMs - fromMs, width);
  const label = (ms: number) =>
    ms % DAY === 0 ? day.format(ms) : new Date(ms).toISOString().slice(11, step < MINUTE ? 19 : 16);
  return multiples(step, fromMs, toMs).map((value) => ({ value, label: label(value) }));
}

/** Round durations from 0, as many as fit into `width` pixels. */
export function durationTicks(toMs: number, width: number): Tick[] {
  return multiples(timeStep(toMs, width), 0, toMs).map((value) => ({ value, label: formatDuration(value) }));
}

function timeStep(spanMs: number, width: number): number {
  const labelWidth = (step: number) => (step < MINUTE || step >= DAY ? 64 : 48);
  return timeSteps.find((step) => (width * step) / spanMs >= labelWidth(step)) ?? Math.ceil(spanMs / DAY) * DAY;
}

function multiples(step: number, from: number, to: number): number[] {
  const first = Math.ceil(from / step);
  // The margin absorbs rounding errors of decimal steps.
  return Array.from({ length: Math.floor(to / step + 1e-9) - first + 1 }, (_, at) => (first + at) * step);
}

/** Moves labels apart until they are `gap` apart, between `top` and `bottom`. `wanted` is sorted from the top. */
export function spreadLabels(wanted: readonly number[], gap: number, top: number, bottom: number): number[] {
  let previous = top - gap;
  return wanted.map((position, at) => {
    previous = Math.min(Math.max(position, previous + gap), bottom - gap * (wanted.length - 1 - at));
    return previous;
  });
}
