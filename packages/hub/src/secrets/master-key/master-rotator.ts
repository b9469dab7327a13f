/**
 * Implements the rotation of the master key, from which the tokens and keys of all hosts are derived. The hub is the
 * key's only verifier and accepts both versions from the start, so no phase before `disable` can lock out a host, and
 * none waits for an operator. One host (the canary) switches first, and then all others switch together. `disable`
 * starts at the deadline, or with `rotation retire`.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import {
  canaryMs,
  decideDeadline,
  decideStart,
  hasGapSince,
  hasProven,
  hostsBehind,
  isEvicted,
  isRunning,
  isWindowOpen,
  phases,
  planBatch,
  type RegisteredHost,
  type Rotation,
  type StartDecision,
} from '@rollcall/core/rotation';
import type { Db, Tx } from '../../database/schema.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { issueAssignments } from '../assignments/issue-assignments.ts';
import { insertRotation } from '../rotation/rotations.ts';
import { type RotationProgress, type Rotator, type StartInput, withoutExcluded } from '../rotation/rotator.ts';
import { storeRotation } from '../rotation/write.ts';
import type { MasterVersionRecord } from '../versions/master-versions.ts';
import { createVersion, destroyVersion, MASTER, writeVersion } from '../versions/secrets.ts';
import { type RotationView, viewRegistry, viewRotation } from './view.ts';

/**
 * In a large fleet, the hub prefers a canary whose last heartbeat is about this many intervals old. The value must be
 * below 1 minus the heartbeat jitter, so that the host's next heartbeat is still to come.
 */
const CANARY_AGE_INTERVALS = 0.87;

/** The `Rotator` for the master key. See that interface for the contract of each method. */
export const masterRotator: Rotator<RotationView> = {
  check: async (hub, db, latest, input) => (await checkStart(hub, db, latest, input)).decision.rotation,

  async start(hub, tx, latest, input) {
    const { decision, masterVersions, hosts } = await checkStart(hub, tx, latest, input);
    await replaceVersions(hub, tx, masterVersions, decision);
    if (latest !== null && isRunning(latest)) {
      await storeRotation(hub, tx, { ...latest, phase: 'done', phaseStartedAtMs: hub.clock.now() }, latest.phase);
    }
    await insertRotation(tx, hub.vault, decision.rotation);
    // Assignments that contain the destroyed version can no longer be delivered, so replace them.
    if (decision.destroys !== null) await issueAssignments(hub, tx, MASTER, readableIdsOf(hosts));
    const { rotation, supersedes, withoutUsablePin } = decision;
    const verifyUntil = toTimeOrNull(rotation.terms.deadlineMs);
    return { rotation, supersedes, details: { verifyUntil, supersedes, withoutUsablePin } };
  },

  // Nothing to request: the hub is the only verifier.
  observe: async () => undefined,

  view: viewRotation,

  describeProgress,

  // The hub rejects the old version from the deadline on, even if hosts still send it.
  whyDisableNow: ({ rotation, verifyUntilMs }, nowMs) =>
    phases[rotation.phase].rollback !== null && !isWindowOpen(verifyUntilMs, nowMs) ? 'window_closed' : null,

  planBatch({ rotation, hosts }, nowMs, heartbeatMs) {
    const canaryIsOver = nowMs - rotation.phaseStartedAtMs >= canaryMs(heartbeatMs);
    // A large fleet always has a host whose heartbeat is about to arrive. Choosing it saves up to an interval.
    const canarySeenAfterMs = nowMs - CANARY_AGE_INTERVALS * heartbeatMs;
    const isLarge = hosts.length > limits.nudgingHosts;
    return planBatch(rotation, hosts, { batch: 'everyone', canaryIsOver, ...(isLarge && { canarySeenAfterMs }) });
  },

  continuesAutomatically: ({ rotation, blockers }) => blockers.length === 0 && rotation.pausedBecause === null,

  async switchParticipants(hub, tx, _view, participants) {
    await issueAssignments(hub, tx, MASTER, participants, { switches: participants });
  },

  async enter(hub, tx, { hosts }, after) {
    if (after.phase === 'disable') await issueAssignments(hub, tx, MASTER, readableIdsOf(hosts));
  },

  // Reissue only in the disable phase. Before that, `planBatch` decides when each host switches.
  reissue: async (hub, tx, { rotation, hosts }, options) => {
    const active = hosts.filter(({ status }) => status === 'active');
    return rotation.phase === 'disable' && (await issueAssignments(hub, tx, MASTER, readableIdsOf(active), options));
  },

  deadline: ({ verifyUntilMs }) => verifyUntilMs,

  hostsBehind: ({ rotation, hosts }) => hostsBehind(rotation, hosts),

  participants: ({ sweep }) => sweep.registry,

  decideDeadline(hub, { rotation, sweep }, { untilMs, exclude }) {
    const { heartbeatMs } = hub.settings;
    const decision = decideDeadline(
      { untilMs, exclude, excluded: rotation.excluded, heartbeatMs },
      sweep,
      hub.clock.now(),
    );
    const terms = { ...rotation.terms, deadlineMs: decision.verifyUntilMs };
    const details = { until: toTime(decision.verifyUntilMs), stranded: decision.stranded };
    return { rotation: { ...rotation, excluded: decision.excluded, terms }, details };
  },
};

async function checkStart(
  hub: Using<'evidence'>,
  db: Db,
  latest: Rotation | null,
  { reason, exclude, deadlineMs }: StartInput,
): Promise<{ decision: StartDecision; masterVersions: readonly MasterVersionRecord[]; hosts: RegisteredHost[] }> {
  const hosts: RegisteredHost[] = [];
  const { masterVersions, sweep } = await viewRegistry(hub, db, latest, (host) => hosts.push(host));
  const { gracePeriodMs, heartbeatMs } = hub.settings;
  const id = `r-${encodeHex(hub.random(6))}`;
  const request = { reason, exclude, deadlineMs, id, secret: MASTER, gracePeriodMs, heartbeatMs };
  return { decision: decideStart(latest, request, sweep, hub.clock.read()), masterVersions, hosts };
}

/** Returns the ids of the hosts, except those with a damaged assignment, which block until an operator rejoins them. */
function readableIdsOf(hosts: readonly RegisteredHost[]): readonly string[] {
  return hosts.filter(({ unreadable }) => !unreadable.includes('assignment')).map(({ id }) => id);
}

/** Destroys the previous version, makes the current one previous, and creates a new current one. */
async function replaceVersions(
  hub: Basics,
  tx: Tx,
  versions: readonly MasterVersionRecord[],
  { rotation, destroys }: StartDecision,
): Promise<void> {
  for (const version of versions) if (version.version === destroys) await destroyVersion(tx, hub.vault, version);
  for (const version of versions) {
    if (version.version === rotation.from) await writeVersion(tx, hub.vault, { ...version, state: 'previous' });
  }
  const fields = { secret: MASTER, version: rotation.to, state: 'current', scheme: { name: 'hkdf' } } as const;
  await writeVersion(
    tx,
    hub.vault,
    createVersion(hub.vault, hub.random(32), { ...fields, createdAtMs: hub.clock.now() }),
  );
}

function describeProgress(view: RotationView, hub: Using<'evidence'>): RotationProgress {
  const { rotation, hosts } = view;
  const participants = withoutExcluded(hosts, rotation).filter((host) => !isEvicted(host));
  const evidence = hub.evidence.watch(MASTER, rotation.from);
  const { uses, lastUseMs, sources } = evidence;
  return {
    progress: {
      // The only verifier of the master key is this hub, which accepts both versions from the start.
      accepting: 1,
      switched: participants.filter((host) => host.switched).length,
      proven: participants.filter((host) => hasProven(host, rotation.to)).length,
      total: participants.length,
    },
    oldUses: {
      ...(hasGapSince(evidence, rotation.startedAtMs) && { hasGap: true }),
      lastAt: toTimeOrNull(lastUseMs),
      count: uses,
      sources: sources.map(({ host, address, atMs }) => ({ host, proven: true, address, at: toTime(atMs) })),
    },
    callersBehind: [],
  };
}
