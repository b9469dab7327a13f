/** Formats durations, timestamps and codes. */

import { countOf } from './phrases.ts';

/** `3 s`, `12 min`, `26 h` or `9 d`: a single unit, rounded down. */
export function formatSpan(ms: number): string {
  const seconds = Math.floor(Math.abs(ms) / 1_000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} d`;
}

/** `6 ms ahead` or `2 d behind`. `skewMs` is positive if the host's clock is ahead of the hub's. */
export function formatSkew(skewMs: number): string {
  if (skewMs === 0) return '0 ms';
  const sizeMs = Math.abs(skewMs);
  return `${sizeMs < 1_000 ? `${sizeMs} ms` : formatSpan(sizeMs)} ${skewMs > 0 ? 'ahead' : 'behind'}`;
}

/** `3 s ago` or `in 6 d`, and `never` for `null`. */
export function formatAge(time: string | null, nowMs: number): string {
  if (time === null) return 'never';
  const ageMs = nowMs - Date.parse(time);
  if (!Number.isFinite(ageMs)) return 'unknown';
  return ageMs > -1_000 ? `${formatSpan(Math.max(0, ageMs))} ago` : `in ${formatSpan(ageMs)}`;
}

/** `2026-11-29T14:00:00Z (3 s ago)` */
export function formatInstant(time: string | null, nowMs: number): string {
  return time === null ? 'never' : `${formatClock(time)} (${formatAge(time, nowMs)})`;
}

/** Drops the fractional seconds from an RFC 3339 timestamp. */
export function formatClock(time: string): string {
  return time.replace(/\.\d+Z$/, 'Z');
}

const units = Object.entries({ day: 86_400_000, hour: 3_600_000, minute: 60_000, second: 1_000 });

/** Exact and in words, so that nobody takes `3m` for three months. */
export function spellOut(ms: number): string {
  const [unit, size] = units.find(([, each]) => ms % each === 0) ?? ['millisecond', 1];
  return countOf(ms / size, unit);
}

/** `copy found` for `copy_found`. A code from a host cannot begin a command. */
export function spellCode(code: string): string {
  return code.replaceAll(/[\W_]/g, ' ');
}
