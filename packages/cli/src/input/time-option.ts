/** Parses time and duration options. Errors name the option. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { encodeTime, isDuration, parseDuration, parseTime } from '@rollcall/core/time';

/** Returns RFC 3339 in UTC. A duration counts from the hub's time (the hub clock guarantee). */
export async function timeOption(option: string, text: string, hubTimeMs: () => Promise<number>): Promise<string> {
  const nowMs = isDuration(text) ? await hubTimeMs() : 0;
  return named(option, () => encodeTime(parseTime(text, nowMs)));
}

/** Like `timeOption`, but a duration counts backward. */
export async function pastOption(option: string, text: string, hubTimeMs: () => Promise<number>): Promise<string> {
  if (!isDuration(text)) return timeOption(option, text, hubTimeMs);
  const nowMs = await hubTimeMs();
  return named(option, () => encodeTime(Math.max(0, nowMs - parseDuration(text))));
}

/** Milliseconds, at least one. */
export function durationOption(option: string, text: string): number {
  return named(option, () => {
    const ms = parseDuration(text);
    if (ms < 1) throw new RollcallError('malformed_time');
    return ms;
  });
}

function named<T>(option: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw isRollcallError(error, 'malformed_time') ? new RollcallError('malformed_time', { option }) : error;
  }
}
