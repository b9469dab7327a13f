/** What an issuer reports after it has worked on an order. It contains no times, so the host's clock decides nothing. */
import { type JsonValue, readArray, readInteger, readObject, readText } from '../json.ts';
import { limits } from '../limits.ts';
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

/** Throws `malformed_json`. */
export function parseIssuerReport(json: JsonValue): IssuerReport {
  const { kind, ageMs, accepts, refuses, problem, usage, created, obstacle, unknown } = readObject(json, 'report');
  const { warnings, waitsFor, original } = readObject(json, 'report');
  return {
    kind: readText(kind, 'kind', 16).replaceAll(/\W/g, ''),
    ageMs: readInteger(ageMs, 'ageMs', 0),
    accepts: parseVersions(accepts),
    refuses: parseVersions(refuses),
    problem: problem === undefined ? undefined : readText(problem, 'problem', limits.placeCharacters),
    usage: usage === undefined ? undefined : parseUsage(usage),
    created: created === undefined ? undefined : readText(created, 'created', limits.importedTokenMaxCharacters),
    obstacle: obstacle === undefined ? undefined : readText(obstacle, 'obstacle', limits.placeCharacters),
    unknown: unknown === undefined ? undefined : readArray(unknown, 'unknown', REPORTED_UNKNOWN).map(parseUnknown),
    warnings: warnings === undefined ? undefined : parseWarnings(warnings),
    waitsFor: waitsFor === undefined ? undefined : readText(waitsFor, 'waitsFor', limits.placeCharacters),
    original: original === undefined ? undefined : parseOriginal(original),
  };
}

function parseVersions(json: JsonValue | undefined): number[] {
  return readArray(json, 'versions', 16).map((one) => readInteger(one, 'version'));
}

function parseWarnings(json: JsonValue): string[] {
  return readArray(json, 'warnings', limits.issuerWarnings).map((one) =>
    readText(one, 'warning', limits.issuerWarningCharacters),
  );
}

function parseOriginal(json: JsonValue): IssuerReport['original'] {
  const { login, returns, away, restores } = readObject(json, 'original');
  return {
    login: readText(login, 'login', limits.placeCharacters),
    returns: returns === true,
    away: parseVersions(away),
    ...(restores === true && { restores }),
  };
}

function parseUnknown(json: JsonValue): UnknownCredential {
  const { name, isHeld, isRetiring } = readObject(json, 'unknown');
  return {
    name: readText(name, 'name', limits.userAgentCharacters),
    isHeld: isHeld === true,
    isRetiring: isRetiring === true,
  };
}

function parseUsage(json: JsonValue): IssuerUsage {
  const { session, delayMs, callers, gaps, refusals } = readObject(json, 'usage');
  return {
    session: readText(session, 'session', 64),
    delayMs: Math.min(readInteger(delayMs, 'delayMs', 0), LONGEST_DELAY_MS),
    callers: readArray(callers, 'callers', REPORTED_CALLERS).map((caller) => {
      const { version, address, userAgent, serial, open, isLatest } = readObject(caller, 'caller');
      return {
        version: readInteger(version, 'version'),
        address: readText(address, 'address', limits.userAgentCharacters),
        userAgent: readText(userAgent, 'userAgent', limits.userAgentCharacters),
        serial: readInteger(serial, 'serial'),
        open: readInteger(open, 'open', 0),
        isLatest: isLatest === true,
      };
    }),
    ...(refusals !== undefined && { refusals: parseRefusals(refusals) }),
    gaps: readArray(gaps, 'gaps', limits.gapsPerSource).map((gap) => {
      const { code, place = '' } = readObject(gap, 'gap');
      return {
        // A gap of a newer agent is still a gap.
        code: usageGapCodes.find((known) => known === code) ?? 'usage_unsupported',
        place: readText(place, 'place', limits.placeCharacters),
      };
    }),
  };
}

/** Ten years, which keeps every date valid. */
const LONGEST_DELAY_MS = 315_360_000_000;
