/** Reads a command's answer to `usage`. Errors quote nothing, because an answer may contain a credential. */
import type { Counter, Reading } from '../../counters.ts';

export type Answer = Readonly<Record<string, unknown>>;

interface Caller {
  readonly address: string;
  readonly userAgent: string;
}

export interface ListedUse extends Caller {
  readonly atMs: number;
}

interface CallerCounter extends Counter, Caller {
  readonly open: number;
  readonly refused: number;
}

export interface UsageAnswer {
  readonly delayMs: number;
  /** `undefined` if the command does not say. */
  readonly isComplete: boolean | undefined;
  readonly uses: readonly ListedUse[];
  readonly reading: Reading<CallerCounter> | undefined;
}

/** `undefined` if the command cannot tell. */
export function parseUsageAnswer(answer: Answer): UsageAnswer | undefined {
  const { coverage, counters, epoch, delaySeconds, uses = counters && [] } = answer;
  if (uses === null) return undefined;
  if (!Array.isArray(uses) || typeof delaySeconds !== 'number' || !(delaySeconds >= 0 && delaySeconds < 2 ** 31))
    throw new Error('the response must contain "uses" and "delaySeconds", or "uses": null');
  if (coverage !== 'all' && coverage !== 'open' && (coverage !== undefined || counters !== undefined))
    throw new Error('the response must contain "coverage": "all" or "open"');
  return {
    delayMs: Math.ceil(delaySeconds * 1_000),
    isComplete: coverage === undefined ? undefined : coverage === 'all',
    uses: uses.map(parseUse),
    reading: counters === undefined ? undefined : parseReading(counters, epoch),
  };
}

export function counterKeyOf(caller: Answer | null): string {
  return JSON.stringify(parseCaller(caller));
}

function parseReading(counters: unknown, epoch: unknown): Reading<CallerCounter> {
  if (!Array.isArray(counters) || typeof epoch !== 'string')
    throw new Error(
      'the response must contain a list in "counters", and a string in "epoch" that changes with each reset',
    );
  const rows = counters.map((one: Answer | null) => ({
    key: counterKeyOf(one),
    ...parseCaller(one),
    count: parseCount(one?.['count']),
    open: parseCount(one?.['open'] ?? 0),
    refused: parseCount(one?.['refused'] ?? 0),
  }));
  if (new Set(rows.map(({ key }) => key)).size < rows.length)
    throw new Error('two counters have the same "address" and "program"');
  return { epoch, rows };
}

function parseCount(count: unknown): number {
  if (typeof count === 'number' && Number.isSafeInteger(count) && count >= 0) return count;
  throw new Error('each counter needs "count", and its "count", "open" and "refused" must be integers of 0 or more');
}

function parseUse(use: Answer | null): ListedUse {
  const atMs = typeof use?.['at'] === 'string' ? Date.parse(use['at']) : Number.NaN;
  if (Number.isNaN(atMs)) throw new Error('each entry in "uses" needs a timestamp in "at"');
  return { atMs, ...parseCaller(use) };
}

function parseCaller(caller: Answer | null): Caller {
  const address = caller?.['address'] ?? 'unknown';
  const userAgent = caller?.['program'] ?? '';
  if (typeof address !== 'string' || typeof userAgent !== 'string')
    throw new Error('"address" and "program" must be strings');
  return { address, userAgent };
}
