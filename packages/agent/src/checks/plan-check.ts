/**
 * Decides which versions a check sends, and when. Servers lock an account after failed logins, so a check runs only
 * after its host's assignment has changed, and sends a wrong value only where a phase needs that evidence.
 */

/** The versions of one assignment. */
export interface Versions {
  /** Identifies the assignment. */
  readonly position: string;
  readonly send: number;
  /** The second accepted version, during a rotation. */
  readonly other: number | undefined;
  /** The versions that the host knows and no longer accepts. */
  readonly retired: readonly number[];
}

export interface ServerTraits {
  readonly hasSecondary: boolean;
  readonly isHealthOnly: boolean;
}

/** What the check has shown so far. It is stored, so that a restart of the agent sends nothing again. */
export interface Findings {
  readonly position: string;
  /** The results for this assignment. */
  readonly accepts: readonly number[];
  readonly refuses: readonly number[];
  /** The versions that the server has rejected since they were retired. */
  readonly confirmedRetired: readonly number[];
  /** The versions that were retired before the check existed. No phase needs a result for them. */
  readonly untested: readonly number[];
  /** The newest version in whose rotation the server has rejected a value. */
  readonly controlledVersion: number;
  readonly acceptsAnything: boolean;
  /** The server accepted both versions when it was last asked about both. */
  readonly acceptsBoth: boolean;
  /** The number of tests for this assignment, and the result of the last one. */
  readonly attempts: number;
  readonly result: 'pending' | 'passed' | 'wrong' | 'inconclusive';
}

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

/** The number of tests for one assignment that may send a value which the server rejects. */
export const MAX_ATTEMPTS = 3;
const REMEMBERED_VERSIONS = 64;
const RETRY_MS = [3_000, 15_000, 60_000, 300_000];
const LONGEST_RETRY_MS = 900_000;

/** Returns the findings with which an assignment begins. `earlier` are those of the last one. */
export function beginFindings(earlier: Findings | undefined, { position, send, other, retired }: Versions): Findings {
  if (earlier?.position === position) return earlier;
  const stillRetired = (versions: readonly number[]): number[] =>
    versions.filter((version) => version !== send && version !== other).slice(-REMEMBERED_VERSIONS);
  // A check that is added in the disable phase must test the version that this phase is about.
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
 * Returns what the next test sends. It leaves out each version but `send` that already has the expected result.
 * `isAsked`: an operator has asked for this test, so it also shows that the server still rejects a value.
 */
export function planTest(findings: Findings, versions: Versions, traits: ServerTraits, isAsked = false): PlannedTest {
  const { send, other } = versions;
  if (traits.isHealthOnly) return { references: [send], versions: [send], needsWrongValue: false };
  // After the switch, a server would count a request with the old version as a use. Only a secondary makes that necessary.
  const asksOther = other !== undefined && (traits.hasSecondary || other > send) && !findings.accepts.includes(other);
  const retired = listUnconfirmed(findings, versions);
  const isUncontrolled = other !== undefined && findings.controlledVersion !== Math.max(send, other);
  // If the server rejects `send`, another version tells that from an outage. A passed test needs no such proof.
  const triesOthers = isAsked || (findings.result !== 'passed' && findings.attempts < MAX_ATTEMPTS);
  return {
    references: triesOthers ? [send, other ?? [], retired].flat() : [send],
    versions: [send, ...(asksOther ? [other] : []), ...retired],
    needsWrongValue: isAsked || isUncontrolled || findings.acceptsAnything,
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
  const isUntouched = (version: number): boolean => ![...tested.accepts, ...tested.refuses].includes(version);
  const accepts = [...findings.accepts.filter(isUntouched), ...tested.accepts];
  const refuses = [...findings.refuses.filter(isUntouched), ...tested.refuses];
  const hasRejected = tested.refuses.length > 0 || tested.acceptsWrongValue === false;
  // A server with one version accepts one before its switch and the other afterwards, so both results must be from one test.
  const hasTestedBoth = other !== undefined && !isUntouched(other);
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

/** The pause after a restart of the unit, before one more test. A unit that keeps crashing therefore gets none. */
export const AFTER_RESTART_MS = 15_000;

/** Returns the pause before the next test, or `undefined` if none follows by itself. */
export function retryDelayMs(findings: Findings, versions: Versions, traits: ServerTraits): number | undefined {
  const { result, attempts, refuses } = findings;
  if (result === 'pending') return 0;
  const causesFailedLogins = result === 'wrong' && listRequired(versions, traits).some((one) => refuses.includes(one));
  if (result === 'passed' || (causesFailedLogins && attempts >= MAX_ATTEMPTS)) return undefined;
  return RETRY_MS[attempts - 1] ?? LONGEST_RETRY_MS;
}

/**
 * Returns the findings with which the test of an operator begins. It needs no further attempt, and includes one more of the
 * versions that were retired before the check existed. It repeats a new version, unless a counter would count that.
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
 * Returns whether the hub gets the result. A server may still be loading its files, so a failure must occur twice. A server
 * with one version may be switching on another host, so its rejection of the new version must last for all attempts.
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
