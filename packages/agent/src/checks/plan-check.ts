/**
 * Decides which versions a check command tests, and when. A check command is the operator's command that tries one
 * value against a server. Servers lock an account after failed logins, so a check does not run periodically. It runs
 * after the host's assignment (the versions that the hub tells it to accept and send) has changed, and sends a wrong
 * value only where a rotation phase needs that evidence.
 *
 * All functions are pure. The caller starts with `beginFindings`, and then repeats `planTest` and `recordTest` for as
 * long as `retryDelayMs` returns a delay.
 */

/** The versions of one assignment. */
export interface Versions {
  /** Identifies the assignment. */
  readonly position: string;
  /** The version that the host's programs send. */
  readonly send: number;
  /** The second accepted version, during a rotation. */
  readonly other: number | undefined;
  /** The versions that the host knows and no longer accepts. */
  readonly retired: readonly number[];
}

export interface ServerTraits {
  /** The server has a setting for a second value, so it must accept both versions during a rotation. */
  readonly hasSecondary: boolean;
  /** The command only shows that the server is healthy, and says nothing about which values it accepts. */
  readonly isHealthOnly: boolean;
}

/** What the check has shown so far. It is stored, so that the tests are not repeated after a restart of the agent. */
export interface Findings {
  readonly position: string;
  /** The versions that the server has accepted (`accepts`) and rejected (`refuses`) under this assignment. */
  readonly accepts: readonly number[];
  readonly refuses: readonly number[];
  /** The versions that the server has rejected since they were retired. */
  readonly confirmedRetired: readonly number[];
  /** The versions that were retired before the check existed. No phase needs a result for them. */
  readonly untested: readonly number[];
  /**
   * The newest version during whose rotation the server has rejected some value. This is the negative control: it shows
   * that the check can fail.
   */
  readonly controlledVersion: number;
  /** The check has succeeded with a wrong value, so its successes prove nothing. */
  readonly acceptsAnything: boolean;
  /** The server accepted both versions in the last test that included both. */
  readonly acceptsBoth: boolean;
  /** The number of tests for this assignment, and the result of the last one. */
  readonly attempts: number;
  readonly result: 'pending' | 'passed' | 'wrong' | 'inconclusive';
}

/** The input for `testValues`, as version numbers. The first of `references` that works shows that the server is up. */
export interface PlannedTest {
  readonly references: readonly number[];
  readonly versions: readonly number[];
  readonly needsWrongValue: boolean;
}

export interface TestedVersions {
  readonly accepts: readonly number[];
  readonly refuses: readonly number[];
  /** Absent if the test sent no wrong value. */
  readonly acceptsWrongValue?: boolean | undefined;
}

/** The maximum number of tests for one assignment that may cause failed logins with a version that should work. */
export const MAX_ATTEMPTS = 3;
const REMEMBERED_VERSIONS = 64;
const RETRY_MS = [3_000, 15_000, 60_000, 300_000];
const LONGEST_RETRY_MS = 900_000;

/**
 * Returns the initial findings for an assignment. `earlier` contains the findings for the previous assignment, and is
 * returned unchanged if the assignment is the same.
 */
export function beginFindings(earlier: Findings | undefined, { position, send, other, retired }: Versions): Findings {
  if (earlier?.position === position) return earlier;
  const stillRetired = (versions: readonly number[]): number[] =>
    versions.filter((version) => version !== send && version !== other).slice(-REMEMBERED_VERSIONS);
  // A new check skips all retired versions but the newest. If it is added in the disable phase, that phase needs a
  // result for the newest one.
  const beforeNewest = retired.filter((version) => version !== Math.max(...retired));
  return {
    position,
    accepts: [],
    refuses: [],
    confirmedRetired: stillRetired(earlier?.confirmedRetired ?? []),
    untested: stillRetired(earlier?.untested ?? beforeNewest),
    controlledVersion: earlier?.controlledVersion ?? 0,
    acceptsAnything: earlier?.acceptsAnything ?? false,
    acceptsBoth: earlier?.acceptsBoth ?? false,
    attempts: 0,
    result: 'pending',
  };
}

/**
 * Returns what the next test sends. It always includes `send`, and omits other versions that already have the expected
 * result. `isAsked` means that an operator has requested the test, which then also shows that the server still rejects
 * a wrong value.
 */
export function planTest(findings: Findings, versions: Versions, traits: ServerTraits, isAsked = false): PlannedTest {
  const { send, other } = versions;
  if (traits.isHealthOnly) return { references: [send], versions: [send], needsWrongValue: false };
  // After the switch, a request with the old version would count as a use of it. The old version is therefore tested
  // only if the server must accept both.
  const testsOther = other !== undefined && (traits.hasSecondary || other > send) && !findings.accepts.includes(other);
  const retired = listUnconfirmed(findings, versions);
  const needsNegativeControl = other !== undefined && findings.controlledVersion !== Math.max(send, other);
  // If `send` fails, a success with another version distinguishes a rejection from an outage. After a test has passed,
  // that is not needed.
  const triesOthers = isAsked || (findings.result !== 'passed' && findings.attempts < MAX_ATTEMPTS);
  return {
    references: triesOthers ? [send, other ?? [], retired].flat() : [send],
    versions: [send, ...(testsOther ? [other] : []), ...retired],
    needsWrongValue: isAsked || needsNegativeControl || findings.acceptsAnything,
  };
}

/** Returns the findings after a test. `tested` is absent if the test was inconclusive. */
export function recordTest(
  findings: Findings,
  versions: Versions,
  traits: ServerTraits,
  tested: TestedVersions | undefined,
): Findings {
  const attempts = findings.attempts + 1;
  if (tested === undefined) return { ...findings, attempts, result: 'inconclusive' };
  if (traits.isHealthOnly) return { ...findings, attempts, result: 'passed' };
  const { send, other, retired } = versions;
  const isNotInTest = (version: number): boolean => ![...tested.accepts, ...tested.refuses].includes(version);
  const accepts = [...findings.accepts.filter(isNotInTest), ...tested.accepts];
  const refuses = [...findings.refuses.filter(isNotInTest), ...tested.refuses];
  const hasRejected = tested.refuses.length > 0 || tested.acceptsWrongValue === false;
  // Both results must come from the same test, because a server with a single value accepts the old version before its
  // switch and the new version afterwards.
  const hasTestedBoth = other !== undefined && !isNotInTest(other);
  const acceptsBoth = hasTestedBoth ? [send, other].every((one) => tested.accepts.includes(one)) : findings.acceptsBoth;
  const next: Findings = {
    ...findings,
    accepts,
    refuses,
    attempts,
    confirmedRetired: [...new Set([...findings.confirmedRetired, ...retired.filter((one) => refuses.includes(one))])],
    controlledVersion: hasRejected ? Math.max(send, other ?? 0) : findings.controlledVersion,
    acceptsAnything: !hasRejected && (tested.acceptsWrongValue ?? findings.acceptsAnything),
    acceptsBoth,
  };
  const hasPassed =
    listRequired(versions, traits).every((version) => accepts.includes(version)) &&
    listUnconfirmed(next, versions).length === 0 &&
    !next.acceptsAnything;
  return { ...next, result: hasPassed ? 'passed' : 'wrong' };
}

/** The delay between a restart of the server's unit and one more test. A unit that keeps crashing is never tested. */
export const AFTER_RESTART_MS = 15_000;

/**
 * Returns the delay before the next test, or `undefined` if there is no automatic retry: the test has passed, or the
 * server has rejected a required version and `MAX_ATTEMPTS` is reached.
 */
export function retryDelayMs(findings: Findings, versions: Versions, traits: ServerTraits): number | undefined {
  const { result, attempts, refuses } = findings;
  if (result === 'pending') return 0;
  const causesFailedLogins = result === 'wrong' && listRequired(versions, traits).some((one) => refuses.includes(one));
  const hasGivenUp = causesFailedLogins && attempts >= MAX_ATTEMPTS;
  if (result === 'passed' || hasGivenUp) return undefined;
  return RETRY_MS[attempts - 1] ?? LONGEST_RETRY_MS;
}

/**
 * Returns the initial findings for a test that an operator has requested. The test counts as the last attempt, and
 * includes the newest of the `untested` versions. It also tests a new version that is not sent yet again, unless
 * `isCounted` says that a usage counter would count that request.
 */
export function beginAskedTest(findings: Findings, { send, other }: Versions, isCounted: boolean): Findings {
  const repeatsOther = other !== undefined && other > send && !isCounted;
  return {
    ...findings,
    attempts: MAX_ATTEMPTS - 1,
    accepts: findings.accepts.filter((version) => !repeatsOther || version !== other),
    untested: findings.untested.filter((version) => version !== Math.max(...findings.untested)),
  };
}

/**
 * Returns whether the result is reliable enough to report to the hub. A success is reported at once. A failure needs
 * two attempts, because the server may still be loading its files. If a server with a single value rejects the new
 * version, that needs `MAX_ATTEMPTS` attempts, because another host may still be switching the server.
 */
export function isSettled(
  { result, attempts, refuses }: Findings,
  { send, other }: Versions,
  traits: ServerTraits,
): boolean {
  const mayBeSwitching = !traits.hasSecondary && other !== undefined && other < send && refuses.includes(send);
  return result === 'passed' || attempts >= (mayBeSwitching ? MAX_ATTEMPTS : 2);
}

/** Returns the versions that the server must accept. */
function listRequired({ send, other }: Versions, { hasSecondary }: ServerTraits): number[] {
  return hasSecondary && other !== undefined ? [send, other] : [send];
}

/** Returns the retired versions that the server has yet to reject. */
export function listUnconfirmed({ confirmedRetired, untested }: Findings, { retired }: Versions): number[] {
  return retired.filter((version) => !confirmedRetired.includes(version) && !untested.includes(version));
}
