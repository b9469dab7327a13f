/** Brings the other system into the state that an order describes. A crash at any point only repeats a step. */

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
  readonly alternates?: boolean | undefined;
}

/** When each version was seen to have reached its goal. Each order starts with an empty map. */
export type Reached = Map<number, number>;

export type Outcome = Omit<IssuerReport, 'ageMs'>;

/** One pass over an order. */
interface Pass extends OrderPorts {
  readonly order: IssuerOrder;
  readonly reached: Reached;
  /** The rotation has a deadline, so no cleanup may hold it. */
  readonly isUrgent: boolean;
  /** Notes a failure as a problem or a wait, and then returns `undefined`. */
  readonly step: <T>(what: string, act: () => Promise<T>) => Promise<T | undefined>;
}

const UNUSED = 'the unused credential';
const RETEST_MS = 300_000;
const REMEMBERED_VERSIONS = 1_000;

/** Never rejects. A step that fails does not keep a leaked version from being disabled. */
export async function followOrder(ports: OrderPorts, order: IssuerOrder, reached: Reached): Promise<Outcome> {
  const { issuer, journal } = ports;
  if (order.versions.length === 0) return forgetValues(ports);
  recordVersions(journal, order);
  const known = [...listHeldValues(journal), ...order.versions.flatMap(({ value }) => value ?? [])];
  // The wrong secret of a test differs from the right one in only one character.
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
  const { obstacle, warnings } = await lookAhead(pass);
  // A list that fails must not keep hosts on the old version. The phases after the switch report the failure.
  const isSwitching = order.phase === 'accept' || order.phase === 'switch';
  const foreign = await (isSwitching
    ? listForeign(pass).catch(() => undefined)
    : step('list credentials', () => listForeign(pass)));
  const usage = await step('read usage', () => collectUsage(ports, withLostAsRetiring(journal, order), redactor()));
  // After a crash, serials that were reported but not stored would be used again and hide a use.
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
    // An obstacle holds no running rotation. The hub shows it in place of a wait, which matters more.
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

/** `postponed` has the failures of cleanups that must not hold the rotation. */
async function makeChanges(
  pass: Pass,
  problems: string[],
  waits: readonly string[],
): Promise<{ created: string | undefined; refused: number | undefined; postponed: string[] }> {
  const { order, issuer, journal, reached, isUrgent, step } = pass;
  const isClear = (): boolean => problems.length + waits.length === 0;
  const postponed: string[] = [];
  const postpone: Pass['step'] = (what, act) =>
    act().catch((error: unknown) => void postponed.push(`${what}: ${describeError(error)}`));
  const isContaining = isUrgent && order.phase === 'disable';
  const cleanup = { ...pass, step: isUrgent && !isContaining ? postpone : step };

  for (const lost of listDueForTest(journal, order, reached.size === 0))
    await cleanup.step(`test the lost ${nameOfLost(lost)}`, () => testLost(issuer, journal, lost));
  // A cleanup can hang. Before a deadline it runs only to make room, and again once the old version is disabled.
  if (!isUrgent || lacksValue(pass)) await cleanUp(cleanup, isClear);
  if (!isUrgent) problems.unshift(...(journal.leftovers ?? []).map(describeLeftover));
  const created = isClear() ? await step('create', () => create(pass)) : undefined;
  await testLive(pass);
  const refused = await step('test the old version', () => findRefusedSuccessor(pass));
  await disableEnded(pass);
  if (isContaining) await cleanUp(cleanup, isClear);
  for (const one of isUrgent ? (journal.leftovers ?? []) : []) {
    // A superseded version may have leaked too, so the rotation is not done while that works.
    const isExposed = isContaining && one.isUrgent && !one.isRefused;
    (isExposed ? problems : postponed).push(describeLeftover(one));
  }
  return { created, refused, postponed };
}

function hasDeadline({ isLeak, phase, versions }: IssuerOrder): boolean {
  return isLeak === true || versions.some((one) => one.isUrgent && (!hasEnded(one) || phase === 'disable'));
}

function lacksValue({ order, journal: { pending } }: Pass): boolean {
  if (order.request === null) return order.phase === 'planned';
  return pending?.value === undefined || pending.isUnwanted === true;
}

async function cleanUp(pass: Pass, isClear: () => boolean): Promise<void> {
  const { order, journal, step } = pass;
  // A disabled leftover matters to a leak only if `create` has failed, perhaps for lack of room.
  const isDue = ({ isRefused }: Leftover): boolean => !pass.isUrgent || !isRefused || journal.pending !== undefined;
  for (const one of journal.leftovers?.filter(isDue) ?? [])
    await retryLeftover(pass, one, endingOf(pass, one, valuesInUse(pass).concat(journal.pending?.value ?? [])));
  for (const one of order.versions.filter(({ goal, id }) => goal === 'destroyed' && !journal.destroyed.includes(id)))
    await step(`destroy version ${one.version}`, () => destroy(pass, one, `version ${one.version}`));
  if (journal.pending?.isUnwanted && isClear()) await step(`destroy ${UNUSED}`, () => destroyPending(pass));
  if (order.request !== null && isClear()) await step('make room', () => destroyReplaced(pass));
}

/** The secret was deleted. That changes nothing in the other system. */
async function forgetValues({ issuer, journal, save }: OrderPorts): Promise<Outcome> {
  for (const id of Object.keys(journal.values)) delete journal.values[id];
  journal.pending = undefined;
  journal.leftovers = undefined;
  const problem = await save().then(() => undefined, describeError);
  return { kind: issuer.kind, accepts: [], refuses: [], problem };
}

function recordVersions(journal: Journal, order: IssuerOrder): void {
  const { values, destroyed, inherited = [], unended = [] } = journal;
  // An issuer that takes over now cannot know how far the last one has come.
  const isContaining = order.isLeak === true && order.phase === 'disable';
  journal.unended = order.versions
    .filter((one) => !hasEnded(one) || unended.includes(one.id) || (isContaining && values[one.id] === undefined))
    .map(({ id }) => id);
  journal.inherited = order.versions
    // After a quick rollback, the issuer's own new value arrives as an ended version.
    .filter(({ value }) => value === undefined || value !== journal.pending?.value)
    .filter((one) => hasEnded(one) && (inherited.includes(one.id) || values[one.id] === undefined))
    .map(({ id }) => id);
  for (const { id, value } of order.versions) {
    // Version 0.3 stored a destroyed value again if a restored hub listed it.
    if (destroyed.includes(id)) delete values[id];
    else if (value !== undefined) values[id] = value;
    if (value !== undefined && value === journal.pending?.value) journal.pending = undefined;
  }
  // `secret enable` can bring an old password back under a new id.
  journal.leftovers &&= journal.leftovers.filter(({ value }) => !Object.values(values).includes(value));
  reconcileLost(journal, order);
}

/** The values that the order wants to keep working, the current one first. */
function liveValues({ order, journal }: Pick<Pass, 'order' | 'journal'>): string[] {
  return order.versions
    .filter((one) => !hasEnded(one))
    .sort((a, b) => Number(b.goal === 'working') - Number(a.goal === 'working'))
    .flatMap(({ id }) => journal.values[id] ?? []);
}

/** The values that hosts may use. If the issuer has destroyed the hub's current version, the newest lost one is first. */
export function valuesInUse(pass: Pick<Pass, 'order' | 'journal'>): string[] {
  const lost = workingLost(pass.journal, pass.order).map(({ value }) => value);
  return [...liveValues(pass), ...lost.reverse()];
}

async function testLive(pass: Pass): Promise<void> {
  const { order, journal, reached, clock, step } = pass;
  for (const one of order.versions.filter(({ goal }) => goal === 'working' || goal === 'enabled')) {
    // The requested value is about to replace it.
    if (order.request !== null && journal.destroyed.includes(one.id)) continue;
    if (clock.monotonic() - (reached.get(one.version) ?? Number.NEGATIVE_INFINITY) < RETEST_MS) continue;
    reached.delete(one.version);
    await step(`test version ${one.version}`, async () => {
      await assertWorks(pass, one);
      reached.set(one.version, clock.monotonic());
    });
  }
}

/** The new version, if it is refused while the old one works. The hub then returns its hosts to the old one. */
async function findRefusedSuccessor({ order, issuer, reached }: Pass): Promise<number | undefined> {
  if (order.phase !== 'switch' && order.phase !== 'observe') return undefined;
  const failed = order.versions.find(({ goal, version }) => goal === 'working' && !reached.has(version));
  const old = order.versions.find(({ goal, isUrgent }) => goal === 'retiring' && !isUrgent);
  if (failed?.value === undefined || old?.value === undefined) return undefined;
  return !(await issuer.test(failed.value)) && (await issuer.test(old.value)) ? failed.version : undefined;
}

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
      // A leak can still take over a rotation in this phase.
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

function endingOf(
  { order, journal }: Pass,
  { id, isUrgent }: { readonly id?: string; readonly isUrgent: boolean },
  keep: readonly string[],
): Ending {
  const keepsUrgent = order.versions.some((one) => one.isUrgent && !hasEnded(one));
  const isFirst = id !== undefined && journal.unended?.includes(id) === true;
  return { keep, isUrgent, isFirst, keepsUrgent, isRollback: order.phase === 'withdrawing' };
}

/** An earlier issuer may have given the login of this version to a newer one, which both hub and journal lack. */
async function mayHitAnother(pass: Pass, { id }: Pick<OrderedVersion, 'id'>): Promise<boolean> {
  const { issuer, journal } = pass;
  if (issuer.list === undefined || journal.inherited?.includes(id) !== true) return false;
  if (await issuer.test(journal.values[id] ?? '')) return false;
  return (await issuer.list(valuesInUse(pass)))?.some(({ isKnown }) => !isKnown) === true;
}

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

async function destroyOrSetAside(pass: Pass, name: string, value: string, ending: Ending): Promise<void> {
  try {
    await pass.issuer.changes?.destroy(value, ending);
  } catch (error) {
    if (!pass.isUrgent) throw error;
    await setAside(pass, { name, value, isUrgent: ending.isUrgent, cause: describeError(error) }, ending);
  }
}

/** The other system may have only two places. Frees those of the versions that lost rotations have disabled. */
async function destroyReplaced(pass: Pass): Promise<void> {
  const { order, issuer, journal } = pass;
  // The new credential may already have one of those places. After a leak, an attempt may have begun without room.
  if (issuer.changes === undefined || (journal.pending !== undefined && !pass.isUrgent)) return;
  const lost = listLost(journal, order);
  const current = lost.some(({ works }) => works) ? order.versions.filter(({ goal }) => goal === 'working') : [];
  for (const { id } of [...current, ...lost.filter(({ works }) => !works)]) {
    const value = journal.values[id];
    if (value !== undefined && !(await issuer.test(value)))
      await destroy(pass, { id, isUrgent: false }, nameOfLost({ id, value, works: false }));
  }
}

/** Checks only between rotations, because a second working version is an obstacle by itself. */
async function lookAhead(pass: Pass): ReturnType<typeof foresee> {
  const current = soleValue(pass);
  return current === undefined ? {} : foresee(pass, current);
}

/** The only working value, between rotations. */
export function soleValue(pass: Pick<Pass, 'order' | 'journal' | 'reached'>): string | undefined {
  const { order, journal, reached } = pass;
  const [current, second] = valuesInUse(pass);
  const isEnding = order.versions.some(({ goal, version }) => goal === 'disabled' && !reached.has(version));
  return second !== undefined || isEnding || journal.pending !== undefined ? undefined : current;
}

/** The other system's names for working credentials that neither the order nor the journal explains. */
async function listForeign(pass: Pass): Promise<string[] | undefined> {
  const { order, issuer, journal, reached } = pass;
  const { pending } = journal;
  const ending = order.versions.filter(({ goal, version }) => goal === 'disabled' && !reached.has(version));
  const known = [...valuesInUse(pass), ...[...ending, pending].flatMap((one) => one?.value ?? [])];
  if (known.length === 0) return undefined;
  return (await issuer.list?.(known))?.flatMap(({ id, isKnown }) => (isKnown ? [] : id));
}

/** An attempt that the hub no longer wants is completed and then destroyed, because it may have left a credential. */
async function create(pass: Pass): Promise<string | undefined> {
  const { order, issuer, journal, save } = pass;
  const { request } = order;
  const { changes } = issuer;
  const keep = valuesInUse(pass);
  const current = keep[0] ?? order.versions.find(({ goal }) => goal === 'working')?.value ?? '';
  if (changes === undefined || (request === null && journal.pending === undefined)) return undefined;
  if (journal.pending?.isUnwanted) return undefined;
  // Another host was the issuer in between, and a repetition could remove the credential that it has created.
  if (
    journal.pending !== undefined &&
    (journal.pending.after !== current || liveValues(pass).length > 1) &&
    journal.pending.value === undefined
  ) {
    if (journal.pending.after !== current) journal.pending = undefined;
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

async function destroyPending(pass: Pass): Promise<void> {
  const { journal, save } = pass;
  const value = journal.pending?.value;
  // An earlier pass may have failed to store `isUnwanted`.
  await save();
  if (value !== undefined) await destroyOrSetAside(pass, UNUSED, value, { keep: valuesInUse(pass), isUrgent: false });
  journal.pending = undefined;
}

async function assertWorks(pass: Pass, { id, goal, value = '' }: OrderedVersion): Promise<void> {
  const { issuer, journal, order } = pass;
  if (journal.destroyed.includes(id))
    throw new Error('it was destroyed, so the hub may have been restored from a backup');
  if (goal === 'enabled') await issuer.changes?.enable(value);
  if (!(await issuer.test(value))) throw new Error('it is refused');
  const isNew = order.phase === 'accept';
  if (isNew && (await issuer.test(withWrongSecret(value))))
    throw new Error('a wrong secret is accepted too, so the test proves nothing');
  await issuer.assertUsable?.(value, isNew ? valuesInUse(pass)[1] : undefined, {
    isLeak: order.isLeak === true,
    isLenient: order.isStrict !== true,
  });
}
