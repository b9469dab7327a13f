/** Logins that the other system has refused. They do not count as uses, so they never hold up a rotation. */

import * as decode from '../../decode.ts';
import type { JsonValue } from '../../json.ts';
import { limits } from '../../limits.ts';

const REPORTED_REFUSALS = 10;

export interface IssuerRefusal {
  /** The version that has the refused user. */
  readonly version: number;
  readonly address: string;
  readonly userAgent: string;
  /** The version should work, so the caller probably sent the password of an earlier version with the same user. */
  readonly isVersionValid: boolean;
  /** Reports repeat a caller, because any of them can be lost. This is its total. */
  readonly count: number;
  /** Changes with each refusal. */
  readonly serial: number;
}

/** Returns the latest callers, newest first. */
export function addRefusal(known: readonly IssuerRefusal[], added: IssuerRefusal): IssuerRefusal[] {
  const earlier = known.find((one) => isSameCaller(one, added));
  const count = Math.min(added.count + (earlier?.count ?? 0), Number.MAX_SAFE_INTEGER);
  return [{ ...added, count }, ...known.filter((one) => one !== earlier)].slice(0, REPORTED_REFUSALS);
}

/** What a report adds to the one before it, oldest first. */
export function findNewRefusals(
  before: readonly IssuerRefusal[] = [],
  now: readonly IssuerRefusal[] = [],
): IssuerRefusal[] {
  return now.toReversed().flatMap((one) => {
    const { serial, count = 0 } = before.find((other) => isSameCaller(one, other)) ?? {};
    return serial === one.serial ? [] : { ...one, count: one.count > count ? one.count - count : one.count };
  });
}

const refusal = decode.object({
  version: decode.integer(),
  address: decode.text(limits.userAgentCharacters),
  userAgent: decode.text(limits.userAgentCharacters),
  isVersionValid: decode.flag,
  count: decode.integer(),
  serial: decode.integer(),
});

export function parseRefusals(json: JsonValue | undefined): readonly IssuerRefusal[] {
  return decode.list(refusal, REPORTED_REFUSALS)(json, 'refusals');
}

function isSameCaller(a: IssuerRefusal, b: IssuerRefusal): boolean {
  return (
    a.version === b.version &&
    a.address === b.address &&
    a.userAgent === b.userAgent &&
    a.isVersionValid === b.isVersionValid
  );
}
