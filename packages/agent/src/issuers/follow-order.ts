/**
 * Brings an external system, such as a database or an API provider, into the state that the hub wants. The issuer is
 * the agent's component that creates and disables credentials in that system. An "order" is the hub's desired state,
 * which gives each version of the secret a goal: `working`, `retiring`, `enabled`, `disabled` or `destroyed`. A version
 * has "ended" if its goal is one of the last two. The journal is the issuer's state file.
 *
 * `run-issuers.ts` calls `followOrder` repeatedly. Each call (a "pass") does the following:
 * 1. Destroys the credentials that are no longer wanted.
 * 2. Creates a new credential, if the hub requests one.
 * 3. Tests the versions that must work, and then disables those that must not.
 * 4. Checks for obstacles to the next rotation, lists unknown credentials, reads usage, and returns a report.
 *
 * After a crash at any point, the next pass only repeats a step. A "lost" version is in the journal but not in the
 * desired state, as after a restore of the hub (`lost-versions.ts`). A "leftover" is a credential that the issuer has
 * failed to destroy (`leftovers.ts`).
 */

import { encodeHex } from '@rollcall/core/bytes';
import {
  hasEnded,
  type IssuerOrder,
  type IssuerReport,
  type OrderedVersion,
  secretOf,
  withWrongSecret,
} from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import type { Clock, Random } from '@rollcall/core/ports';
import { createRedactor } from '@rollcall/core/search';
import { describeError } from '@rollcall/platforms/internal/error-text';
import { type Ending, NotYet } from '@rollcall/platforms/internal/issuers';
import { collectUsage, tidy } from './collect-usage.ts';
import { withAdmission } from './evaluate-admission.ts';
import { courseOf, foresee, reportOriginal } from './foresee.ts';
import type { Issuer } from './issuer.ts';
import { type Journal, type Leftover, listHeldValues } from './journal.ts';
import { describeLeftover, recordReusedLogin, retryLeftover, setAside } from './leftovers.ts';
import {
  listDueForTest,
  listLost,
  nameOfLost,
  reconcileLost,
  reportUnknown,
  retiresLost,
  testLost,
  withLostAsRetiring,
  workingLost,
} from './lost-versions.ts';

export interface OrderPorts {
  readonly issuer: Issuer;
  readonly journal: Journal;
  readonly save: () => Promise<void>;
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly random: Random;
  /** The issuer's `alternate` setting: programs stay on the second login after a rotation, and do not move back. */
  readonly alternates?: boolean | undefined;
}

/** Maps a version to the monotonic time at which a test confirmed its goal. Starts empty for each desired state. */
export type Reached = Map<number, number>;

/** The report for the hub. Its age is added when it is sent. */
export type Outcome = Omit<IssuerReport, 'ageMs'>;

/** The context of one call of `followOrder`. */
interface Pass extends OrderPorts {
  readonly order: IssuerOrder;
  readonly reached: Reached;
  /** The rotation follows a leak or has a deadline, so a failed cleanup must not delay it. */
  readonly isUrgent: boolean;
  /** Runs `act`. If it fails, returns `undefined` and records a problem, or a wait if the error is `NotYet`. */
  readonly step: <T>(what: string, act: () => Promise<T>) => Promise<T | undefined>;
}

const UNUSED = 'the unused credential';
/** How long a successful test of a working version remains valid. */
const RETEST_MS = 300_000;
/** The maximum number of ids of destroyed versions in the journal. */
const REMEMBERED_VERSIONS = 1_000;

/**
 * Makes one pass toward the desired state `order`, updates `reached` and the journal, and returns the report for the
 * hub. Never rejects: the report contains the first failure, with credentials redacted. Later steps still run after a
 * failure, so that it cannot keep a leaked version from being disabled.
 */
export async function followOrder(ports: OrderPorts, order: IssuerOrder, reached: Reached): Promise<Outcome> {
  const { issuer, journal } = ports;
  if (order.versions.length === 0) return forgetValues(ports);
  recordVersions(journal, order);
  const known = [...listHeldValues(journal), ...order.versions.flatMap(({ value }) => value ?? [])];
  // Also redact the wrong secrets that tests send, because they differ from the right ones in only one character.
  const redactor = () =>
    createRedactor([...known, ...known.map(withWrongSecret), ...listHeldValues(journal)].map(secretOf));
  const clean = (text: string | undefined) => text && tidy(redactor()(text), limits.placeCharacters);
  const problems: string[] = [];
  const waits: string[] = [];
  const step: Pass['step'] = (what, act) =>
    act().catch(
      (error: unknown) =>
        void (error instanceof NotYet ? waits.push(error.message) : problems.push(`${what}: ${describeError(error)}`)),
    );
  const pass = { ...ports, order, reached, isUrgent: hasDeadline(order), step };

  const { created, refused, postponed } = await makeChanges(pass, problems, waits);
  const unfinished = postponed.length > 0 ? `the issuer has yet to ${postponed.join('; ')}` : undefined;
  const { obstacle, warnings } = await checkNextRotation(pass);
  // Ignore a failed listing during accept and switch, so that it does not keep hosts on the old version. Later phases
  // report the failure.
  const isSwitching = order.phase === 'accept' || order.phase === 'switch';
  const foreign = await (isSwitching
    ? listForeign(pass).catch(() => undefined)
    : step('list credentials', () => listForeign(pass)));
  const usage = await step('read usage', () => collectUsage(ports, withLostAsRetiring(journal, order), redactor()));
  // Usage is reported only once it is stored. Otherwise, the issuer would reuse serial numbers after a crash, and the
  // hub would miss a new use.
  const isStored = await step('store the journal', () => ports.save().then(() => true));

  const done = order.versions.filter(({ version }) => reached.has(version));
  const unknown = reportUnknown(journal, order, foreign?.map((name) => tidy(redactor()(name))) ?? []);
  const outcome: Outcome = {
    kind: issuer.kind,
    accepts: done.filter((one) => !hasEnded(one)).map(({ version }) => version),
    refuses: done
      .filter(hasEnded)
      .map(({ version }) => version)
      .concat(refused ?? []),
    problem: clean(problems[0] && [problems[0], unfinished ?? []].flat().join('; ')),
    usage: isStored ? usage : undefined,
    created,
    // An obstacle does not block a running rotation. The hub would show it instead of a wait, which matters more, so
    // postponed cleanups are reported here only if nothing waits.
    obstacle: clean(obstacle ?? (waits.length === 0 ? unfinished : undefined)),
    warnings: warnings
      ?.slice(0, limits.issuerWarnings)
      .map((text) => tidy(redactor()(text), limits.issuerWarningCharacters)),
    waitsFor: problems.length > 0 ? undefined : clean(waits[0]),
    original: reportOriginal(pass),
    unknown: unknown.length > 0 ? unknown : undefined,
  };
  return issuer.admits === undefined ? outcome : withAdmission(pass, outcome, clean);
}

/**
 * Cleans up, creates, tests and disables credentials. Failures are added to `problems` and `waits`. Returns the new
 * value (`created`), the new version if the system rejects it (`refused`), and the failures of cleanups that must not
 * block the rotation (`postponed`).
 */
async function makeChanges(
  pass: Pass,
  problems: string[],
  waits: readonly string[],
): Promise<{ created: string | undefined; refused: number | undefined; postponed: string[] }> {
  const { order, issuer, journal, reached, isUrgent, step } = pass;
  const hasNoFailures = (): boolean => problems.length + waits.length === 0;
  const postponed: string[] = [];
  const postpone: Pass['step'] = (what, act) =>
    act().catch((error: unknown) => void postponed.push(`${what}: ${describeError(error)}`));
  const isUrgentDisablePhase = isUrgent && order.phase === 'disable';
  const cleanup = { ...pass, step: isUrgent && !isUrgentDisablePhase ? postpone : step };

  for (const lost of listDueForTest(journal, order, reached.size === 0))
    await cleanup.step(`test the lost ${nameOfLost(lost)}`, () => testLost(issuer, journal, lost));
  // A cleanup can hang. An urgent rotation therefore cleans up here only to make room for the new credential, and again
  // below, after the old version is disabled.
  if (!isUrgent || lacksValue(pass)) await cleanUp(cleanup, hasNoFailures);
  if (!isUrgent) problems.unshift(...(journal.leftovers ?? []).map(describeLeftover));
  const created = hasNoFailures() ? await step('create', () => create(pass)) : undefined;
  await testLive(pass);
  const refused = await step('test the old version', () => findRefusedSuccessor(pass));
  await disableEnded(pass);
  if (isUrgentDisablePhase) await cleanUp(cleanup, hasNoFailures);
  for (const one of isUrgent ? (journal.leftovers ?? []) : []) {
    // A superseded version may have leaked too, so it blocks the rotation for as long as it works.
    const isExposed = isUrgentDisablePhase && one.isUrgent && !one.isRefused;
    (isExposed ? problems : postponed).push(describeLeftover(one));
  }
  return { created, refused, postponed };
}

/** Returns whether the rotation follows a leak, or a version has yet to be disabled urgently. */
function hasDeadline({ isLeak, phase, versions }: IssuerOrder): boolean {
  return isLeak === true || versions.some((one) => one.isUrgent && (!hasEnded(one) || phase === 'disable'));
}

/** Returns whether the rotation still needs a new credential from the issuer. */
function lacksValue({ order, journal: { pending } }: Pass): boolean {
  if (order.request === null) return order.phase === 'planned';
  return pending?.value === undefined || pending.isUnwanted === true;
}

/** Destroys leftovers, versions with the goal `destroyed`, and an unwanted new credential, and then makes room. */
async function cleanUp(pass: Pass, hasNoFailures: () => boolean): Promise<void> {
  const { order, journal, step } = pass;
  // In an urgent rotation, retry a leftover that is already disabled only while a `create` is unfinished, because that
  // may have failed for lack of room.
  const isDue = ({ isRefused }: Leftover): boolean => !pass.isUrgent || !isRefused || journal.pending !== undefined;
  for (const one of journal.leftovers?.filter(isDue) ?? [])
    await retryLeftover(pass, one, endingOf(pass, one, valuesInUse(pass).concat(journal.pending?.value ?? [])));
  for (const one of order.versions.filter(({ goal, id }) => goal === 'destroyed' && !journal.destroyed.includes(id)))
    await step(`destroy version ${one.version}`, () => destroy(pass, one, `version ${one.version}`));
  if (journal.pending?.isUnwanted && hasNoFailures()) await step(`destroy ${UNUSED}`, () => destroyPending(pass));
  if (order.request !== null && hasNoFailures()) await step('make room', () => destroyReplaced(pass));
}

/** Erases the journal's values after the secret was deleted. The credentials in the external system are unchanged. */
async function forgetValues({ issuer, journal, save }: OrderPorts): Promise<Outcome> {
  for (const id of Object.keys(journal.values)) delete journal.values[id];
  journal.pending = undefined;
  journal.leftovers = undefined;
  const problem = await save().then(() => undefined, describeError);
  return { kind: issuer.kind, accepts: [], refuses: [], problem };
}

/** Copies the values of the desired state into the journal, and updates the journal's lists of versions. */
function recordVersions(journal: Journal, order: IssuerOrder): void {
  const { values, destroyed, inherited = [], unended = [] } = journal;
  // An issuer that takes over in this phase cannot know which versions the previous issuer has already disabled.
  const isDisablingLeak = order.isLeak === true && order.phase === 'disable';
  journal.unended = order.versions
    .filter((one) => !hasEnded(one) || unended.includes(one.id) || (isDisablingLeak && values[one.id] === undefined))
    .map(({ id }) => id);
  journal.inherited = order.versions
    // After a quick rollback, the value that this issuer has just created arrives as an ended version.
    .filter(({ value }) => value === undefined || value !== journal.pending?.value)
    .filter((one) => hasEnded(one) && (inherited.includes(one.id) || values[one.id] === undefined))
    .map(({ id }) => id);
  for (const { id, value } of order.versions) {
    // Version 0.3 stored a destroyed value again if a restored hub listed it.
    if (destroyed.includes(id)) delete values[id];
    else if (value !== undefined) values[id] = value;
    if (value !== undefined && value === journal.pending?.value) journal.pending = undefined;
  }
  // `secret enable` can restore an old password under a new id. That password is then no longer a leftover.
  journal.leftovers &&= journal.leftovers.filter(({ value }) => !Object.values(values).includes(value));
  reconcileLost(journal, order);
}

/** Returns the values of the versions that must keep working, with the current version first. */
function liveValues({ order, journal }: Pick<Pass, 'order' | 'journal'>): string[] {
  return order.versions
    .filter((one) => !hasEnded(one))
    .sort((a, b) => Number(b.goal === 'working') - Number(a.goal === 'working'))
    .flatMap(({ id }) => journal.values[id] ?? []);
}

/**
 * Returns the values that hosts may be using: those that must keep working, and then the lost versions that still work,
 * newest first. If the issuer has destroyed the hub's current version, the newest lost version is therefore first.
 */
export function valuesInUse(pass: Pick<Pass, 'order' | 'journal'>): string[] {
  const lost = workingLost(pass.journal, pass.order).map(({ value }) => value);
  return [...liveValues(pass), ...lost.reverse()];
}

/** Tests each version with the goal `working` or `enabled`, unless it has passed a test within `RETEST_MS`. */
async function testLive(pass: Pass): Promise<void> {
  const { order, journal, reached, clock, step } = pass;
  for (const one of order.versions.filter(({ goal }) => goal === 'working' || goal === 'enabled')) {
    // The requested value is about to replace this destroyed version, so its failure is not a problem.
    if (order.request !== null && journal.destroyed.includes(one.id)) continue;
    if (clock.monotonic() - (reached.get(one.version) ?? Number.NEGATIVE_INFINITY) < RETEST_MS) continue;
    reached.delete(one.version);
    await step(`test version ${one.version}`, async () => {
      await assertWorks(pass, one);
      reached.set(one.version, clock.monotonic());
    });
  }
}

/**
 * Returns the new version if, during switch or observe, the system rejects it but accepts the old one. The hub then
 * moves the hosts back to the old version. Returns `undefined` otherwise, and if the old version must end urgently.
 */
async function findRefusedSuccessor({ order, issuer, reached }: Pass): Promise<number | undefined> {
  if (order.phase !== 'switch' && order.phase !== 'observe') return undefined;
  const failed = order.versions.find(({ goal, version }) => goal === 'working' && !reached.has(version));
  const old = order.versions.find(({ goal, isUrgent }) => goal === 'retiring' && !isUrgent);
  if (failed?.value === undefined || old?.value === undefined) return undefined;
  return !(await issuer.test(failed.value)) && (await issuer.test(old.value)) ? failed.version : undefined;
}

/**
 * Disables each version with the goal `disabled`, and tests that the system rejects it. Unless the version is urgent,
 * this waits until the current version has passed its test. In the disable phase, also disables the lost versions if
 * `retiresLost` allows it.
 */
async function disableEnded(pass: Pass): Promise<void> {
  const { order, issuer, journal, reached, clock, step } = pass;
  const hasSuccessor = order.versions.some(({ goal, version }) => goal === 'working' && reached.has(version));
  const disabled = order.versions.filter(({ goal }) => goal === 'disabled');
  for (const one of disabled) {
    const { id, version, value = '', isUrgent } = one;
    if (reached.has(version) || !(isUrgent || hasSuccessor)) continue;
    await step(`disable version ${version}`, async () => {
      if (!journal.destroyed.includes(id) && !(await mayHitAnother(pass, one)))
        await issuer.changes?.disable(value, endingOf(pass, one, valuesInUse(pass)));
      // In the disable phase, the version stays in `unended`, because a leak can still take over the rotation.
      if (isUrgent || order.phase !== 'disable') journal.unended = journal.unended?.filter((other) => other !== id);
      if (!(await issuer.test(value))) reached.set(version, clock.monotonic());
      else if (issuer.changes !== undefined) throw new Error('it is still accepted');
    });
  }
  if (order.phase !== 'disable' || !hasSuccessor || !retiresLost(journal, order)) return;
  const ending = { keep: liveValues(pass), isUrgent: order.versions.some(({ isUrgent }) => isUrgent) };
  for (const lost of workingLost(journal, order)) {
    await step(`disable the lost ${nameOfLost(lost)}`, async () => {
      await issuer.changes?.disable(lost.value, ending);
      if (await testLost(issuer, journal, lost)) throw new Error('it is still accepted; revoke it by hand');
    });
  }
}

/** Returns the options for disabling or destroying a version. `keep` lists the values that must continue to work. */
function endingOf(
  { order, journal }: Pass,
  { id, isUrgent }: { readonly id?: string; readonly isUrgent: boolean },
  keep: readonly string[],
): Ending {
  const keepsUrgent = order.versions.some((one) => one.isUrgent && !hasEnded(one));
  const isFirst = id !== undefined && journal.unended?.includes(id) === true;
  return { keep, isUrgent, isFirst, keepsUrgent, isRollback: order.phase === 'withdrawing' };
}

/**
 * Returns whether disabling or destroying this version could affect a different credential. A previous issuer may have
 * reused its login for a newer version that neither the hub nor the journal knows. That is assumed if the version had
 * ended before this issuer saw it, no longer works, and the system lists an unknown credential.
 */
async function mayHitAnother(pass: Pass, { id }: Pick<OrderedVersion, 'id'>): Promise<boolean> {
  const { issuer, journal } = pass;
  if (issuer.list === undefined || journal.inherited?.includes(id) !== true) return false;
  if (await issuer.test(journal.values[id] ?? '')) return false;
  return (await issuer.list(valuesInUse(pass)))?.some(({ isKnown }) => !isKnown) === true;
}

/** Destroys a version and records that in the journal. Does nothing if that could affect a different credential. */
async function destroy(pass: Pass, one: Pick<OrderedVersion, 'id' | 'isUrgent'>, name: string): Promise<void> {
  const { journal, save } = pass;
  const value = journal.values[one.id];
  if (value !== undefined) {
    if (await mayHitAnother(pass, one)) return;
    const keep = valuesInUse(pass).filter((other) => other !== value);
    await destroyOrSetAside(pass, name, value, endingOf(pass, one, keep));
  }
  delete journal.values[one.id];
  journal.destroyed = [...journal.destroyed, one.id].slice(-REMEMBERED_VERSIONS);
  await save();
}

/** Destroys a credential. A failure throws, except in an urgent rotation, which records a leftover and continues. */
async function destroyOrSetAside(pass: Pass, name: string, value: string, ending: Ending): Promise<void> {
  try {
    await pass.issuer.changes?.destroy(value, ending);
  } catch (error) {
    if (!pass.isUrgent) throw error;
    await setAside(pass, { name, value, isUrgent: ending.isUrgent, cause: describeError(error) }, ending);
  }
}

/**
 * Makes room for a new credential, because the external system may allow only two. Destroys the versions that were
 * disabled by rotations which a restored hub no longer knows, after a test confirms that they are rejected.
 */
async function destroyReplaced(pass: Pass): Promise<void> {
  const { order, issuer, journal } = pass;
  // Once an attempt has begun, the new credential may already have replaced one of those versions. An urgent rotation
  // continues anyway, because its attempt may have begun without room.
  if (issuer.changes === undefined || (journal.pending !== undefined && !pass.isUrgent)) return;
  const lost = listLost(journal, order);
  const current = lost.some(({ works }) => works) ? order.versions.filter(({ goal }) => goal === 'working') : [];
  for (const { id } of [...current, ...lost.filter(({ works }) => !works)]) {
    const value = journal.values[id];
    if (value !== undefined && !(await issuer.test(value)))
      await destroy(pass, { id, isUrgent: false }, nameOfLost({ id, value, works: false }));
  }
}

/**
 * Returns the obstacles and warnings for the next rotation. Checks only between rotations, because a second working
 * version would itself count as an obstacle.
 */
async function checkNextRotation(pass: Pass): ReturnType<typeof foresee> {
  const current = soleValue(pass);
  return current === undefined ? {} : foresee(pass, current);
}

/**
 * Returns the only value in use. Returns `undefined` if there is none or more than one, or if a credential is still
 * being created or disabled.
 */
export function soleValue(pass: Pick<Pass, 'order' | 'journal' | 'reached'>): string | undefined {
  const { order, journal, reached } = pass;
  const [current, second] = valuesInUse(pass);
  const isEnding = order.versions.some(({ goal, version }) => goal === 'disabled' && !reached.has(version));
  return second !== undefined || isEnding || journal.pending !== undefined ? undefined : current;
}

/**
 * Returns the external system's ids of working credentials that are in neither the desired state nor the journal.
 * Returns `undefined` if the issuer cannot list credentials, or knows no value to compare them with.
 */
async function listForeign(pass: Pass): Promise<string[] | undefined> {
  const { order, issuer, journal, reached } = pass;
  const { pending } = journal;
  const ending = order.versions.filter(({ goal, version }) => goal === 'disabled' && !reached.has(version));
  const known = [...valuesInUse(pass), ...[...ending, pending].flatMap((one) => one?.value ?? [])];
  if (known.length === 0) return undefined;
  return (await issuer.list?.(known))?.flatMap(({ id, isKnown }) => (isKnown ? [] : id));
}

/**
 * Creates the credential that the hub requests and returns its value, or returns `undefined` if there is nothing to
 * offer. The attempt is stored first, so that a pass after a crash repeats the same attempt. An attempt that the hub no
 * longer wants is completed and then destroyed, because it may already have created a credential.
 */
async function create(pass: Pass): Promise<string | undefined> {
  const { order, issuer, journal, save } = pass;
  const { request } = order;
  const { changes } = issuer;
  const keep = valuesInUse(pass);
  const current = keep[0] ?? order.versions.find(({ goal }) => goal === 'working')?.value ?? '';
  const hasNothingToCreate = request === null && journal.pending === undefined;
  if (changes === undefined || hasNothingToCreate) return undefined;
  if (journal.pending?.isUnwanted) return undefined;
  // Do not repeat an unfinished attempt if the versions have changed since it began. Another host was then the issuer
  // in between, and repeating the attempt could remove the credential that this other host has created.
  const { pending } = journal;
  const haveVersionsChanged = pending !== undefined && (pending.after !== current || liveValues(pass).length > 1);
  if (haveVersionsChanged && pending.value === undefined) {
    if (pending.after !== current) journal.pending = undefined;
    return undefined;
  }
  journal.pending ??= {
    seed: encodeHex(pass.random(32)),
    sinceMs: pass.clock.now(),
    after: current,
    ...courseOf(pass),
  };
  await save();
  const attempt = { ...journal.pending, ...(order.isLeak === true && { isLeak: true }) };
  const value = attempt.value ?? (await changes.create(current, attempt));
  if (keep.map(secretOf).includes(secretOf(value))) throw new Error('it returned a credential that is already in use');
  recordReusedLogin(journal, current, value);
  journal.pending = { ...journal.pending, value, ...(request === null && { isUnwanted: true }) };
  await save();
  if (request !== null) return value;
  await destroyPending(pass);
  return undefined;
}

/** Destroys the credential that the issuer has created but the hub no longer wants. */
async function destroyPending(pass: Pass): Promise<void> {
  const { journal, save } = pass;
  const value = journal.pending?.value;
  // An earlier pass may have failed to store `isUnwanted`.
  await save();
  if (value !== undefined) await destroyOrSetAside(pass, UNUSED, value, { keep: valuesInUse(pass), isUrgent: false });
  journal.pending = undefined;
}

/**
 * Throws unless the version is accepted and usable. Enables it first if its goal is `enabled`. In the accept phase,
 * also throws if the system accepts a wrong secret.
 */
async function assertWorks(pass: Pass, { id, goal, value = '' }: OrderedVersion): Promise<void> {
  const { issuer, journal, order } = pass;
  if (journal.destroyed.includes(id))
    throw new Error('it was destroyed, so the hub may have been restored from a backup');
  if (goal === 'enabled') await issuer.changes?.enable(value);
  // Do not reword "it is refused": core/src/secret-kinds/issued-login/next-version.ts matches this text, together with
  // the step name "test version N", to recognize a current version that has expired.
  if (!(await issuer.test(value))) throw new Error('it is refused');
  const isNew = order.phase === 'accept';
  if (isNew && (await issuer.test(withWrongSecret(value))))
    throw new Error('a wrong secret is accepted too, so the test proves nothing');
  await issuer.assertUsable?.(value, isNew ? valuesInUse(pass)[1] : undefined, {
    isLeak: order.isLeak === true,
    isLenient: order.isStrict !== true,
  });
}
