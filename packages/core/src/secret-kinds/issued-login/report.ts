/** What an issuer reports after it has worked on an order. It contains no times, so the host's clock decides nothing. */

import * as decode from '../../decode.ts';
import type { JsonValue } from '../../json.ts';
import { limits } from '../../limits.ts';
import { type IssuerRefusal, parseRefusals } from './refusals.ts';
import { REPORTED_UNKNOWN, type UnknownCredential } from './unknown-credentials.ts';

export const REPORTED_CALLERS = 40;

export const usageGapCodes = [
  'usage_unsupported',
  'logins_unlogged',
  'logins_unseen',
  'standby_unseen',
  'pooler_unseen',
  'sessions_unseen',
  'logins_forgotten',
  'login_unproven',
] as const;

export interface UsageGap {
  readonly code: (typeof usageGapCodes)[number];
  readonly place?: string;
}

export interface IssuerCaller {
  readonly version: number;
  readonly address: string;
  readonly userAgent: string;
  /** Changes with each use. */
  readonly serial: number;
  /** Open connections. */
  readonly open: number;
  /** The caller has not used another version since. */
  readonly isLatest: boolean;
}

export interface IssuerUsage {
  /** Changes when uses may have been missed. */
  readonly session: string;
  /** How late a use can appear. */
  readonly delayMs: number;
  readonly callers: readonly IssuerCaller[];
  readonly gaps: readonly UsageGap[];
  readonly refusals?: readonly IssuerRefusal[] | undefined;
}

export interface IssuerReport {
  /** `postgres`, `command` or `manual`. */
  readonly kind: string;
  /** How long ago the issuer finished. */
  readonly ageMs: number;
  readonly accepts: readonly number[];
  readonly refuses: readonly number[];
  readonly problem?: string | undefined;
  readonly usage?: IssuerUsage | undefined;
  /** The value that the order asked for. */
  readonly created?: string | undefined;
  /** What would make the creation of a value fail. Agents before 0.4 do not check. */
  readonly obstacle?: string | undefined;
  /** Credentials that work in the other system, and that the order does not list. */
  readonly unknown?: readonly UnknownCredential[] | undefined;
  /** What a rotation would break, each with its remedy. Absent if the issuer has not looked this time. */
  readonly warnings?: readonly string[] | undefined;
  /** Why a step needs more time. */
  readonly waitsFor?: string | undefined;
  /** The login that suits programs best, whether rotations end there, and the versions in use that have another one. */
  readonly original?:
    | {
        readonly login: string;
        readonly returns: boolean;
        readonly away: readonly number[];
        /** The issuer can give the login an old password again. Agents before 0.5 cannot. */
        readonly restores?: boolean;
      }
    | undefined;
}

/** Ten years, which keeps every date valid. */
const LONGEST_DELAY_MS = 315_360_000_000;

const versions = decode.list(decode.integer(), 16);
const name = decode.text(limits.userAgentCharacters);
const sentence = decode.text(limits.placeCharacters);

const caller: decode.Decoder<IssuerCaller> = decode.object({
  version: decode.integer(),
  address: name,
  userAgent: name,
  serial: decode.integer(),
  open: decode.integer(0),
  isLatest: decode.flag,
});

const gap: decode.Decoder<UsageGap> = decode.object({
  // A gap of a newer agent is still a gap.
  code: decode.map(decode.ifOneOf(usageGapCodes), (code) => code ?? 'usage_unsupported'),
  place: decode.map(decode.optional(sentence), (place) => place ?? ''),
});

const usage: decode.Decoder<IssuerUsage> = decode.object({
  session: decode.text(64),
  delayMs: decode.map(decode.integer(0), (ms) => Math.min(ms, LONGEST_DELAY_MS)),
  callers: decode.list(caller, REPORTED_CALLERS),
  refusals: decode.optional(parseRefusals),
  gaps: decode.list(gap, limits.gapsPerSource),
});

const unknownCredential = decode.object({ name, isHeld: decode.flag, isRetiring: decode.flag });
const original = decode.object({ login: sentence, returns: decode.flag, away: versions, restores: decode.ifTrue });

const report: decode.Decoder<IssuerReport> = decode.object({
  kind: decode.map(decode.text(16), (kind) => kind.replaceAll(/\W/g, '')),
  ageMs: decode.integer(0),
  accepts: versions,
  refuses: versions,
  problem: decode.optional(sentence),
  usage: decode.optional(usage),
  created: decode.optional(decode.text(limits.importedTokenMaxCharacters)),
  obstacle: decode.optional(sentence),
  unknown: decode.optional(decode.list(unknownCredential, REPORTED_UNKNOWN)),
  warnings: decode.optional(decode.list(decode.text(limits.issuerWarningCharacters), limits.issuerWarnings)),
  waitsFor: decode.optional(sentence),
  original: decode.optional(original),
});

/** Throws `malformed_json`. */
export function parseIssuerReport(json: JsonValue): IssuerReport {
  return report(json, 'report');
}
