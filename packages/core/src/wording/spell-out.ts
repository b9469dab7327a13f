/** Configured durations and codes in words. */
import { countOf } from './phrases.ts';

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
