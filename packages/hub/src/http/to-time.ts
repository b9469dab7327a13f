/** Formats timestamps for responses and audit records: RFC 3339 in UTC. */

/** `toISOString` is slow, and every heartbeat response contains the time. So the text of the last second is kept. */
let last = { second: Number.NaN, text: '' };

export function toTime(ms: number): string {
  const whole = Math.trunc(ms);
  const second = Math.floor(whole / 1_000);
  if (second !== last.second) last = { second, text: new Date(whole).toISOString().slice(0, -'000Z'.length) };
  return `${last.text}${String(whole - second * 1_000).padStart(3, '0')}Z`;
}

export function toTimeOrNull(ms: number | null): string | null {
  return ms === null ? null : toTime(ms);
}
