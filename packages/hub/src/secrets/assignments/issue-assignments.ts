/**
 * Computes and stores assignments, which tell each host which versions of a secret to accept and which one to send.
 * Both follow from the phase of the secret's rotation, and from whether the host has switched to the new version. Each
 * change creates a new revision, which `due-deliveries.ts` delivers in the host's heartbeat responses.
 */

import { RollcallError } from '@rollcall/core/errors';
import { awaitsReturn, hasSwitchedAll } from '@rollcall/core/internal/cutover';
import { refusingVerifier } from '@rollcall/core/internal/return-hosts';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import {
  type AssignmentSets,
  assignmentSets,
  countLostVersions,
  hasRoomForEnabled,
  isRunning,
  oldTokenVerifies,
  type Rotation,
  stayingVersion,
  withDisabledVersions,
  withoutRevoked,
} from '@rollcall/core/rotation';
import { isDrop, NOTHING } from '@rollcall/core/seal';
import type { Tx } from '../../database/schema.ts';
import type { Hub } from '../../hub.ts';
import { findCutover } from '../cutovers/cutover-record.ts';
import { findRotation } from '../rotation/rotations.ts';
import { refusedOf } from '../versions/accepted-versions.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { listVersions, MASTER } from '../versions/secrets.ts';
import { issueRevisions, listAssignments, type NewRevision } from './assignments.ts';
import { listTokensOf, readMembership } from './participants.ts';

type IssuingHub = Pick<Hub, 'vault' | 'clock' | 'epoch' | 'trust'> &
  Partial<Pick<Hub, 'registry' | 'reports' | 'secrets'>>;

export interface IssueOptions {
  /** Hosts that switch now. Hosts that switched before stay switched. */
  readonly switches?: readonly string[];
  /**
   * Hosts that return to the old version now, in the rollback of a cutover. The other hosts keep the new version until
   * the cutover's set commands have run.
   */
  readonly returns?: readonly string[];
  /** Issue a revision even if nothing changes, because the host may have lost its state. */
  readonly always?: boolean;
  /** The hosts have just joined with a new key and may be different machines, so their earlier proofs do not count. */
  readonly hasJoined?: boolean;
  /** The version that this transaction enables. The trust record rejects it until the commit. */
  readonly enables?: number;
  /** The issuer has tested the new version of the running rotation. */
  readonly isTested?: boolean;
  /** Only report whether anything would change, and write nothing. */
  readonly isDryRun?: boolean | undefined;
}

/**
 * Issues a new revision to each of these hosts whose assignment changes, and returns whether there was any. No host is
 * assigned a shared token that the trust record rejects. Throws `secret_unknown`, or `master_missing` for the master
 * key, if there is no current version.
 */
export async function issueAssignments(
  hub: IssuingHub,
  tx: Tx,
  secret: string,
  hosts: readonly string[],
  {
    switches = [],
    returns = [],
    always = false,
    hasJoined = false,
    enables,
    isTested = false,
    isDryRun,
  }: IssueOptions = {},
): Promise<boolean> {
  const versions = await listVersions(tx, hub.vault, secret);
  const current = versions.find(({ state }) => state === 'current');
  if (current === undefined) {
    throw secret === MASTER ? new RollcallError('master_missing') : new RollcallError('secret_unknown', { secret });
  }
  const newest = await findRotation(tx, hub.vault, secret);
  const rotation = newest !== undefined && isRunning(newest) ? newest : null;
  const now = hub.clock.now();
  const hasOldValue = versions.some(({ version, value }) => version === rotation?.from && value !== undefined);
  const revoked = versionRulesOf(secret).isShared
    ? refusedOf(versions, hub.trust).filter((one) => one !== enables)
    : [];
  const trusted = versions.map((one) =>
    one.enabledUntilMs !== null && revoked.includes(one.version) ? { ...one, enabledUntilMs: null } : one,
  );
  const isOldRevoked = rotation !== null && replacesRevoked(rotation, revoked);
  const oldVerifies = rotation === null || (hasOldValue && !isOldRevoked && oldTokenVerifies(rotation, now));
  const assignments = await listAssignments(tx, hub.vault, secret, hosts);
  const { isCheckedElsewhere } = kindOfSecret(hub.secrets ?? {}, secret);
  const wasCanceled = newest?.lacksValue === true && !always;
  const lacksTestedVersion =
    wasCanceled || rotation?.phase === 'planned' || (rotation?.phase === 'accept' && !isTested);
  const hasReturned = rotation !== null && refusingVerifier(rotation) !== undefined;
  const switching = new Set(switches);
  const mayBeCutover = rotation?.phase === 'switch' || rotation?.phase === 'reverting';
  const cutover = mayBeCutover ? await findCutover(tx, hub.vault, rotation) : undefined;
  const holdsHostsBack = rotation !== null && cutover !== undefined && awaitsReturn(rotation, cutover);
  const switchesAll = cutover !== undefined && hasSwitchedAll(cutover);
  const revisions = hosts.flatMap((host) => {
    const before = assignments.get(host);
    const hadSwitched = rotation !== null && typeof before === 'object' && before.send === rotation.to;
    const switched = !hasReturned && (hadSwitched || switchesAll || switching.has(host));
    // If another system, such as a database, verifies the secret and the host may be ahead after a restore, that system
    // has probably disabled the hub's old version. The host therefore keeps its own version until the new one is
    // tested, and then switches to it directly.
    const skipsOld = isCheckedElsewhere && mayBeAhead(hub, before);
    if (skipsOld && lacksTestedVersion) return [];
    const isEarly = isCheckedElsewhere && rotation?.phase === 'accept' && (skipsOld || hadSwitched);
    const ofPhase = withoutRevoked(assignmentSets(rotation, current.version, { switched }, oldVerifies), revoked);
    if (ofPhase === null) return [];
    const keepsNew = isEarly || (holdsHostsBack && hadSwitched && !returns.includes(host));
    const sent = keepsNew && ofPhase.accept.includes(rotation.to) ? { ...ofPhase, send: rotation.to } : ofPhase;
    const sets = withDisabledVersions(sent, trusted, !hasRoomForEnabled(rotation, now), now);
    if (!always && typeof before === 'object' && isSame(before, sets)) return [];
    const startsOver = secret !== MASTER && (hasJoined || (typeof before === 'object' && isDrop(before)));
    const skips = lostRevisions(hub, before);
    return [{ host, secret, epoch: hub.epoch, issuedAt: now, ...sets, before, skips, startsOver }];
  });
  if (!isDryRun) await issueRevisions(tx, hub.vault, revisions);
  return revisions.length > 0;
}

/**
 * Returns how many revisions the host is ahead of `before`. The next revision must skip them, because the host ignores
 * revisions that it has passed, and its earlier probes and reloads would wrongly count for them.
 */
function lostRevisions({ registry, reports }: IssuingHub, before: NewRevision['before']): number {
  if (typeof before !== 'object') return 0;
  const { host, secret } = before;
  const report = reports?.of(host, registry?.get(host)?.incarnation ?? 0);
  const held = report?.ahead?.find((ahead) => ahead.secret === secret);
  return held === undefined ? 0 : countLostVersions(held, before);
}

/** Whether the host is ahead of this assignment, or has not reported since the assignment was restored. */
function mayBeAhead(hub: IssuingHub, before: NewRevision['before']): boolean {
  if (typeof before !== 'object') return false;
  const report = hub.reports?.of(before.host, hub.registry?.get(before.host)?.incarnation ?? 0);
  return lostRevisions(hub, before) > 0 || before.epoch < (report?.predatesEpoch ?? 0);
}

/** Issues a new revision of every secret of a host that joins or is resumed, except those for which `keeps` is true. */
export async function issueAllAssignments(
  hub: IssuingHub,
  tx: Tx,
  host: string,
  { keeps, hasJoined = false }: { readonly keeps?: (secret: string) => boolean; readonly hasJoined?: boolean } = {},
): Promise<void> {
  for (const secret of [MASTER, ...(await listTokensOf(tx, hub.vault, host))]) {
    if (keeps?.(secret) !== true) await issueAssignments(hub, tx, secret, [host], { always: true, hasJoined });
  }
}

/**
 * Withdraws the token from hosts that are no longer its participants. They receive an empty assignment, because
 * deleting the row would not make them drop the token. `hosts` limits which hosts are checked.
 */
export async function withdrawToken(hub: IssuingHub, tx: Tx, secret: string, hosts?: readonly string[]): Promise<void> {
  const members = await readMembership(tx, hub.vault, secret);
  if (members.hasEveryHost) return;
  const assignments = await listAssignments(tx, hub.vault, secret, hosts);
  const issuedAt = hub.clock.now();
  const revisions = [...assignments].flatMap(([host, before]) => {
    if (members.has(host)) return [];
    const isAlreadyWithdrawn = typeof before === 'object' && isDrop(before);
    if (isAlreadyWithdrawn) return [];
    const skips = lostRevisions(hub, before);
    return [{ host, secret, epoch: hub.epoch, accept: [], send: NOTHING, issuedAt, before, skips }];
  });
  await issueRevisions(tx, hub.vault, revisions);
}

/**
 * Returns whether the trust record rejects the rotation's old version, but not the version that will remain. In a
 * restored database, the old version may have been disabled after the backup, and hosts must not accept it again.
 */
function replacesRevoked(rotation: Rotation, refused: readonly number[]): boolean {
  return refused.includes(rotation.from) && !refused.includes(stayingVersion(rotation));
}

function isSame(a: AssignmentSets, b: AssignmentSets): boolean {
  const isSameRefusal = (a.refuse ?? []).join() === (b.refuse ?? []).join();
  return a.send === b.send && a.accept.join() === b.accept.join() && isSameRefusal;
}
