/**
 * Implements the basic rotation of a shared token. It stores the new version, switches hosts to it in batches, issues
 * the assignments for each phase, and finally disables or destroys the version that is no longer used.
 *
 * A new rotation can supersede a running one. If callers must first move off the superseded rotation's new version, the
 * new rotation waits in the `planned` phase while that version stays enabled for a limited time. This is called a
 * recall.
 */

import { deadlineInForce } from '@rollcall/core/internal/awaited-value';
import type { RunPolicy } from '@rollcall/core/internal/policy';
import { decideRecall } from '@rollcall/core/internal/recall';
import { isOpenDrop } from '@rollcall/core/internal/risks';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { limits } from '@rollcall/core/limits';
import {
  canaryMs,
  continuesAutomatically,
  decideTokenDeadline,
  describeBatch,
  endOfVersion,
  findRoles,
  hasEveryoneSwitched,
  hasGapSince,
  hostsBehind,
  isAssignable,
  isDisableDue,
  isEvicted,
  isRehearsal,
  isRunning,
  keepFairly,
  type Participant,
  planBatch,
  planGrowth,
  type Rotation,
  retiringVersion,
  shortestDeadlineMs,
  stayingVersion,
  waitsForOperator,
  waitsForUnprobedReaders,
} from '@rollcall/core/rotation';
import { networkOf } from '@rollcall/protocol';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { describeAhead, reserveLostNumbers } from '../assignments/hosts-ahead.ts';
import { issueAssignments } from '../assignments/issue-assignments.ts';
import { retirePassedServices } from '../dependents/keep-dependents.ts';
import { toRefusedCallers } from '../evidence/show-refused.ts';
import { showIssuer } from '../issued-login/issuer-record.ts';
import { chooseNextValue } from '../kinds/next-value.ts';
import { hasPassedOwnProbe, mayNeedProbes, probeVerifiers } from '../probes/probe-verifiers.ts';
import { recordPhaseEnd, supersede } from '../rehearsals/step-rehearsal.ts';
import { forgetAcceptedCalls } from '../rotation/acceptances.ts';
import { insertRotation } from '../rotation/rotations.ts';
import { type RotationProgress, type Rotator, withoutExcluded } from '../rotation/rotator.ts';
import { storeRotation } from '../rotation/write.ts';
import { askForScans } from '../scans/request-scans.ts';
import { dataNeedOf } from '../versions/data-need.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { rememberLeaked } from '../versions/leaked-tokens.ts';
import { recordSupplied, wasSupplied, writeOldValue } from '../versions/old-values.ts';
import {
  createVersion,
  destroyVersion,
  disableVersion,
  listVersions,
  readSecret,
  type VersionRecord,
  writeSecret,
  writeVersion,
} from '../versions/secrets.ts';
import { assignableHostsOf, checkTokenStart } from './check-token-start.ts';
import { findCallersReturnStep } from './reenabling.ts';
import { findReturnStep, withRefusals } from './return-hosts.ts';
import { recordFinalTests } from './test-old-values.ts';
import { type TokenView, viewToken } from './view-token.ts';

/**
 * The `Rotator` for the versions, assignments and evidence of a stored secret. The engine uses it through
 * `secretRotator`, which adds further safety checks.
 */
export const tokenRotator: Rotator<TokenView> = {
  check: async (hub, db, latest, input) => (await checkTokenStart(hub, db, latest, input)).rotation,

  async start(hub, tx, latest, input) {
    const { secret, deadlineMs } = input;
    await reserveLostNumbers(hub, tx, secret);
    const checked = await checkTokenStart(hub, tx, latest, input);
    const { superseded, isRepeated, enabled, ahead } = checked;
    const value = await chooseNextValue(hub, tx, checked.current, checked.rotation.to, input.value);
    const isRecalling = isRepeated && enabled.length > 0;
    if (isRecalling) await shortenRecall(hub, tx, enabled, checked.rotation);
    else for (const version of enabled) await disableVersion(tx, hub.vault, version, hub.clock.now());
    const begun = superseded === null ? checked.rotation : await takeOver(hub, tx, superseded, checked.rotation);
    const rotation: Rotation = {
      ...begun,
      ...(isRecalling && { phase: 'planned' }),
      ...(value === undefined && { phase: 'planned', lacksValue: true }),
    };
    if (value !== undefined) await storeNextVersion(hub, tx, rotation, value);
    if (isRepeated) await storeRotation(hub, tx, rotation, 'planned');
    else await insertRotation(tx, hub.vault, rotation);
    // Record a supplied value, so that the operator is reminded to revoke the old one where it was issued. That does
    // not apply to a key that signs or encrypts, because no other system has issued it.
    if (input.value !== undefined && kindOfSecret(hub.secrets, secret).isSent) await recordSupplied(hub, tx, rotation);
    await issueAssignments(hub, tx, secret, checked.hosts);
    return {
      rotation,
      supersedes: superseded?.id ?? null,
      details: {
        deadline: toTimeOrNull(deadlineMs),
        auto: rotation.terms.auto,
        ...describeBatch(rotation.terms.batch),
        ...describeAhead(ahead),
      },
    };
  },

  observe(hub, rotation, signal) {
    askForScans(hub, rotation);
    return probeVerifiers(hub, rotation, signal);
  },

  observeIfIdle(hub, rotation, verifiers) {
    if (mayNeedProbes(hub, rotation, verifiers)) return false;
    askForScans(hub, rotation);
    return true;
  },

  hasPassedOwnProbe,

  view: async (hub, db, rotation) => withRefusals(await viewToken(hub, db, rotation)),

  findOwnStep: async (hub, tx, view) =>
    view.isReenabling ? findCallersReturnStep(hub, tx, view) : findReturnStep(hub, tx, view),

  describeProgress,

  whyDisableNow: ({ rotation }, nowMs) => (isDisableDue(rotation, nowMs) ? 'deadline' : null),

  planBatch(
    { rotation, participants, unverified, policy: run }: TokenView & { readonly policy?: RunPolicy },
    nowMs,
    heartbeatMs,
  ) {
    if (waitsForUnprobedReaders(rotation, participants, nowMs, heartbeatMs))
      return { kind: 'switch', participants: [], canary: rotation.canary };
    const callers = participants.filter(({ sends, isReleased }) => sends && !isReleased);
    if (isRehearsal(rotation)) {
      // The rollback waits for every host that was switched, so offline hosts stay as they are.
      return planBatch(
        rotation,
        callers.filter(({ fresh }) => fresh),
        { batch: 'everyone' },
      );
    }
    const { deadlineMs } = rotation.terms;
    // A deadline locks out hosts that have not switched. Switch all hosts together after the canary, even if one
    // refuses.
    const latestStartMs = (deadlineMs ?? Infinity) - shortestDeadlineMs(heartbeatMs);
    const canaryIsOver = nowMs - Math.min(rotation.phaseStartedAtMs, latestStartMs) >= canaryMs(heartbeatMs);
    if (deadlineMs !== null) return planBatch(rotation, callers, { batch: 'everyone', canaryIsOver });
    // A host that is ahead would lose its newer tokens.
    const switchable = callers.filter(({ isAhead, switched }) => switched || isAhead !== true);
    const policy = planGrowth(rotation, participants, nowMs, heartbeatMs);
    // Do not switch more hosts while a restart has dropped callers. Each further switch could restart another instance,
    // which would drop its callers too.
    const isSettling = policy.isSettling === true || unverified.some(isOpenDrop);
    return planBatch(rotation, switchable, { ...policy, isSettling, isUnattended: run?.unattended === true });
  },

  continuesAutomatically: ({ rotation, blockers, participants, unverified }) =>
    continuesAutomatically(rotation, blockers, participants) && !waitsForOperator(rotation, unverified),

  async switchParticipants(hub, tx, { rotation }, participants) {
    await issueAssignments(hub, tx, rotation.secret, participants, { switches: participants });
  },

  async enter(hub, tx, view, after) {
    const { rotation, participants } = view;
    if (isRehearsal(rotation)) await recordPhaseEnd(hub, tx, view, after);
    // Finish the recall only if the rotation continues. If it was canceled, callers still need the remaining time.
    if (rotation.phase === 'planned' && isRunning(after)) await endRecall(hub, tx, rotation);
    if (!isRunning(after)) await endVersions(hub, tx, after);
    if (after.phase === 'done') await recordFinalTests(hub, tx, view);
    if (after.phase === 'done') await retirePassedServices(hub, tx, after);
    await issueAssignments(hub, tx, after.secret, assignableHostsOf(participants));
  },

  async reissue(hub, tx, { rotation, participants }, options) {
    const active = participants.filter((participant) => participant.status === 'active' && isAssignable(participant));
    // If a row of the token is damaged, the self-checks of the hub report it, and the rotation waits.
    return (
      (await awaitOrUnreadable(issueAssignments(hub, tx, rotation.secret, assignableHostsOf(active), options))) === true
    );
  },

  deadline: ({ rotation }) => (isRunning(rotation) ? rotation.terms.deadlineMs : deadlineInForce(rotation)),

  // The hub does not know which version a declared caller sends.
  hostsBehind: ({ rotation, participants }) =>
    hostsBehind(
      rotation,
      participants.filter(({ kind }) => kind === 'host').map((host) => withStores(host, rotation)),
    ),

  participants: ({ participants }) => participants.map(({ id }) => id),

  decideDeadline(hub, { rotation, participants }, input) {
    const { heartbeatMs } = hub.settings;
    const changed = decideTokenDeadline(rotation, { ...input, heartbeatMs }, participants, hub.clock.now());
    return {
      rotation: changed,
      details: { until: toTimeOrNull(changed.terms.deadlineMs), excluded: changed.excluded },
    };
  },
};

/** Stores `value` as the rotation's new version, in the state `next`. */
export function storeNextVersion(hub: Basics, tx: Tx, { secret, to }: Rotation, value: Uint8Array): Promise<void> {
  const fields = { secret, version: to, state: 'next', scheme: null, createdAtMs: hub.clock.now() } as const;
  return writeVersion(tx, hub.vault, createVersion(hub.vault, value, fields));
}

/**
 * If the rotation has a deadline, keeps the recalled versions enabled only for as long as hosts need to move off them.
 */
async function shortenRecall(
  hub: Basics,
  tx: Tx,
  enabled: readonly VersionRecord[],
  { terms }: Rotation,
): Promise<void> {
  if (terms.deadlineMs === null) return;
  const untilMs = hub.clock.now() + shortestDeadlineMs(hub.settings.heartbeatMs);
  for (const version of enabled)
    await writeVersion(tx, hub.vault, { ...version, enabledUntilMs: Math.min(version.enabledUntilMs ?? 0, untilMs) });
}

/**
 * Finishes the superseded rotation `running`, and returns its replacement `real`. If callers may still send the new
 * version of `running` and must move off it, `real` starts in `planned` with a recall.
 */
async function takeOver(hub: Using<'evidence'>, tx: Tx, running: Rotation, real: Rotation): Promise<Rotation> {
  const keepsNewVersion = real.from === running.to;
  await endVersions(hub, tx, await supersede(hub, tx, running, keepsNewVersion ? 'done' : 'rolled_back'));
  const enabledUntilMs = keepsNewVersion ? null : decideRecall(running, real, hub.settings.heartbeatMs);
  if (enabledUntilMs === null) return real;
  for (const version of await listVersions(tx, hub.vault, real.secret)) {
    if (version.version === running.to) await writeVersion(tx, hub.vault, { ...version, enabledUntilMs });
  }
  return { ...real, phase: 'planned' };
}

/** Disables every version of the secret that is temporarily enabled. */
async function endRecall({ vault, clock }: Basics, tx: Tx, { secret }: Rotation): Promise<void> {
  for (const version of await listVersions(tx, vault, secret)) {
    if (version.enabledUntilMs !== null) await disableVersion(tx, vault, version, clock.now());
  }
}

/**
 * Finishes a rotation's versions: makes the one that stays current, and disables the other. After a leak, the other
 * version is destroyed instead, unless stored data may need it. Also deletes the rotation's evidence, probes and scan
 * request.
 */
export async function endVersions(hub: Using<'evidence'>, tx: Tx, rotation: Rotation): Promise<void> {
  const { secret, to } = rotation;
  const kept = stayingVersion(rotation);
  const ended = retiringVersion(rotation);
  const versions = await listVersions(tx, hub.vault, secret);
  const mayDestroy = mayLoseKey(dataNeedOf(hub, secret), { by: 'leak' });
  for (const version of versions) {
    if (version.version !== ended) continue;
    const hasLeaked = endOfVersion(rotation) === 'destroyed';
    if (hasLeaked) await rememberLeaked(tx, hub.vault, version);
    if (hasLeaked && mayDestroy) await destroyVersion(tx, hub.vault, version);
    else await disableVersion(tx, hub.vault, version, hub.clock.now());
  }
  for (const version of versions) {
    if (version.version === kept) await writeVersion(tx, hub.vault, { ...version, state: 'current' });
  }
  // A new version is never short enough to be guessed.
  if (kept === to) await writeSecret(tx, hub.vault, { ...(await readSecret(hub, tx, secret)), weak: false });
  if (kept === to && (await wasSupplied(hub, tx, rotation)))
    await writeOldValue(hub, tx, secret, { version: ended, state: 'unrevoked' });
  await forgetAcceptedCalls(tx, hub.vault, secret);
  await hub.evidence.forget(tx, secret);
  hub.probes.forget(secret);
  await hub.scans.forget(tx, secret);
}

/** Returns the progress of a shared token's rotation, and who still uses the old version. */
function describeProgress(view: TokenView, hub: Using<'evidence'>): RotationProgress {
  const { rotation } = view;
  const participants = view.participants.filter((participant) => !isEvicted(participant));
  const awaited = withoutExcluded(participants, rotation);
  const callers = awaited.filter(({ sends }) => sends);
  const verifiers = awaited.filter(({ verifies }) => verifies);
  const isSwitched = hasEveryoneSwitched(rotation);
  const sources = participants.flatMap(({ id, evidence }) =>
    (evidence?.sources ?? []).map((source) => ({ ...source, verifier: id })),
  );
  const newestFirst = sources.sort((a, b) => b.atMs - a.atMs);
  const newest = keepFairly(newestFirst, limits.oldUseSources, ({ address }) => networkOf(address));
  const own = participants.find(({ kind }) => kind === 'replica')?.evidence ?? null;
  // Report no gap during a rollback, because it records uses of the other version, and starts recording later.
  const hasGap = retiringVersion(rotation) === rotation.from && hasGapSince(own, rotation.startedAtMs);
  return {
    ...showIssuer(rotation.secret, view.issuer, hub.clock.now(), rotation),
    progress: {
      // Later phases start only after every verifier accepted both versions, except excluded ones.
      accepting: rotation.lacksValue
        ? 0
        : verifiers.filter(({ probe }) => rotation.phase !== 'accept' || probe?.accepts.includes(rotation.to)).length,
      switched: callers.filter(({ switched }) => isSwitched || switched).length,
      proven: callers.filter((caller) => isSwitched || hasSwitched(caller, rotation)).length,
      total: callers.length,
    },
    oldUses: {
      ...(hasGap && { hasGap }),
      lastAt: newest[0] === undefined ? null : toTime(newest[0].atMs),
      count: Math.max(
        usesOf(participants),
        // A source counts as at least one use, because a host may name it before it reports the count.
        sources.filter(({ atMs }) => atMs >= rotation.startedAtMs).length,
      ),
      sources: newest.map(({ host, proven, address, atMs, verifier, userAgent, route }) => {
        const named = proven === undefined ? { host } : { host, proven };
        return { ...named, address, at: toTime(atMs), verifier, userAgent, route };
      }),
    },
    callersBehind: view.callersBehind.map(({ host, address, userAgent, verifier, atMs, rule }) => {
      return { host, address, userAgent, verifier, at: toTime(atMs), ...(rule && { rule }) };
    }),
    assumedSenders: findRoles(participants).assumedSenders,
    refusedCallers: toRefusedCallers(hub, rotation.secret, retiringVersion(rotation)),
  };
}

/** Returns the total uses of the old version. The sum is capped, because a host can report any number. */
function usesOf(participants: readonly Participant[]): number {
  const uses = participants.reduce((sum, { evidence }) => sum + (evidence?.uses ?? 0), 0);
  return Math.min(uses, Number.MAX_SAFE_INTEGER);
}

/**
 * Returns whether the host has proven the new version and, in the switch phase, none of its programs still waits for a
 * restart to load it.
 */
function hasSwitched(host: Participant, rotation: Rotation): boolean {
  const isWaiting = host.tokenFiles?.some(({ programs = [], isCurrent, path, restartsAtSwitch }) =>
    // An agent lists no programs for a managed file until it has observed its units.
    programs.length === 0
      ? path !== undefined && restartsAtSwitch && !isCurrent
      : programs.some(({ isBehind }) => isBehind || !isCurrent),
  );
  return withStores(host, rotation).provenVersion === rotation.to && !(isWaiting && rotation.phase === 'switch');
}

/**
 * Returns the host as not yet proven if, in the switch phase, it has a store that lacks the new version. The readers of
 * a store have not switched just because its agent has.
 */
function withStores(host: Participant, { phase }: Rotation): Participant {
  const isUnwritten = phase === 'switch' && host.tokenFiles?.some(({ store, isCurrent }) => store && !isCurrent);
  return isUnwritten ? { ...host, provenVersion: null } : host;
}
