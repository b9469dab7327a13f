/**
 * Defines and parses the report that an issuer sends to the hub. An issuer is the agent component that creates and
 * disables the credentials of a database login or an API key. It reports after each attempt to apply the hub's desired
 * state (`IssuerOrder`). A report contains durations but no timestamps, so the host's clock affects no decision.
 */

import * as decode from '../../decode.ts';
import type { JsonValue } from '../../json.ts';
import { limits } from '../../limits.ts';
import { type IssuerRefusal, parseRefusals } from './refusals.ts';
import { REPORTED_UNKNOWN, type UnknownCredential } from './unknown-credentials.ts';

/** The most callers that one report may list. */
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

/** A reason why the issuer may not see every use of the credential. `place` identifies what is affected. */
export interface UsageGap {
  readonly code: (typeof usageGapCodes)[number];
  readonly place?: string;
}

/** A client that has used one version of the credential. */
export interface IssuerCaller {
  readonly version: number;
  readonly address: string;
  readonly userAgent: string;
  /** A number that changes with each use, by which the hub recognizes a new use. */
  readonly serial: number;
  /** The number of connections that the caller has open with this version. */
  readonly open: number;
  /** Whether this is the version that the caller has used most recently. */
  readonly isLatest: boolean;
}

export interface IssuerUsage {
  /** Identifies a period of uninterrupted observation. It changes when uses may have been missed. */
  readonly session: string;
  /** The longest time between a use and its appearance in a report. */
  readonly delayMs: number;
  readonly callers: readonly IssuerCaller[];
  readonly gaps: readonly UsageGap[];
  readonly refusals?: readonly IssuerRefusal[] | undefined;
}

export interface IssuerReport {
  /** The kind of issuer, such as `postgres`, `command` or `manual`. */
  readonly kind: string;
  /** How long ago the issuer finished the work that it reports. */
  readonly ageMs: number;
  /** The versions that the issuer has found to work. */
  readonly accepts: readonly number[];
  /** The versions that the issuer has found to be refused. */
  readonly refuses: readonly number[];
  readonly problem?: string | undefined;
  readonly usage?: IssuerUsage | undefined;
  /** The new credential, if the desired state requested one. */
  readonly created?: string | undefined;
  /** What would make the creation of a new credential fail. Agents older than 0.4 do not check this. */
  readonly obstacle?: string | undefined;
  /** Credentials that work in the database or the vendor's system, but that the desired state does not list. */
  readonly unknown?: readonly UnknownCredential[] | undefined;
  /** What a rotation would break, each with its remedy. It is absent if the issuer has not checked this time. */
  readonly warnings?: readonly string[] | undefined;
  /** Why a step needs more time. */
  readonly waitsFor?: string | undefined;
  /**
   * The original login, which is the one that programs should normally use. `returns` says whether rotations finish on
   * it, and `away` lists the versions in use that have another login.
   */
  readonly original?:
    | {
        readonly login: string;
        readonly returns: boolean;
        readonly away: readonly number[];
        /** Whether the issuer can give the login an old password again. Agents older than 0.5 cannot. */
        readonly restores?: boolean;
      }
    | undefined;
}

/** The cap on `delayMs`. Ten years is small enough that every date computed from it is valid. */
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
  // An unknown code from a newer agent must still count as a gap.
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

/** Validates and decodes an issuer's report. Throws `malformed_json`. */
export function parseIssuerReport(json: JsonValue): IssuerReport {
  return report(json, 'report');
}
