/** What the agent stores about a check, beside the counts of its services. */
import * as decode from '@rollcall/core/internal/decode';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Findings } from './plan-check.ts';
import type { Count } from './usage-metric.ts';

export interface StoredCheck {
  /** A digest of the check's settings. The findings of another command say nothing about this one. */
  readonly settings: string;
  readonly findings: Findings;
  readonly cause?: string | undefined;
  readonly count?: Count | undefined;
}

const MAX_VERSIONS = 1_000;
const text = decode.text(limits.headerBytes);
const versions = decode.list(decode.integer(), MAX_VERSIONS);
const number = decode.where(decode.unchecked, (value) => typeof value === 'number');

const storedCheck = decode.object({
  settings: text,
  findings: decode.object({
    position: text,
    accepts: versions,
    refuses: versions,
    confirmedRetired: versions,
    untested: versions,
    controlledVersion: decode.integer(0),
    acceptsAnything: decode.flag,
    acceptsBoth: decode.flag,
    attempts: decode.integer(0),
    result: decode.oneOf(['pending', 'passed', 'wrong', 'inconclusive']),
  }),
  cause: decode.optional(text),
  count: decode.optional(
    decode.object({ id: text, run: text, baseline: decode.map(number, Number), latest: decode.map(number, Number) }),
  ),
});

/** Parses what an earlier run has stored. Returns `undefined` if that is missing or damaged, and the check then starts over. */
export function readStoredCheck(kept: JsonValue | undefined): StoredCheck | undefined {
  return decode.ifValid(decode.field('check', storedCheck))(kept, 'service');
}
