/**
 * Builds the view of a shared token's rotation: a snapshot of its participants and callers, from which it derives the
 * blockers (what prevents the phase from finishing) and the unverified items (what Rollcall cannot observe, and an
 * operator must confirm). The rotation job decides its steps from this view, and `rotation status` shows it.
 */

import { findBlockersOf, withoutReturningCallers } from '@rollcall/core/internal/blockers';
import { markLeaked } from '@rollcall/core/internal/leak-wording';
import { findRecallBlockers } from '@rollcall/core/internal/recall';
import { findReenablingBlockers, isReenabling } from '@rollcall/core/internal/reopen';
import { evaluateLostPods, withoutStalledWindows } from '@rollcall/core/internal/risks';
import type { SecretKind } from '@rollcall/core/internal/secret-kinds';
import { findUnverifiedOf, type TokenEvidence } from '@rollcall/core/internal/unverified';
import {
  type Blocker,
  type Caller,
  isEnabled,
  type Participant,
  type Rotation,
  type Unverified,
} from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Caches, Using } from '../../hub.ts';
import { listStoresAndOrphans, ruleOfPool } from '../dependents/list-dependents.ts';
import { timingOf } from '../evidence/timing.ts';
import type { IssuerRecord } from '../issued-login/issuer-record.ts';
import type { Counterpart } from '../kinds/counterpart.ts';
import { readCounterpart } from '../kinds/read-kind.ts';
import { listAcceptances } from '../rotation/acceptances.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { wasSupplied } from '../versions/old-values.ts';
import { listVersions } from '../versions/secrets.ts';
import { allowForTurnover, describeTurnover } from './departed-evidence.ts';
import { callersOfVersion, type EvaluatedCallers, evaluateCallers } from './evaluate-callers.ts';
import { withNamedSources } from './name-workloads.ts';
import { observeParticipants } from './observe-participants.ts';
import { hasOldSetup, readStrictness } from './strictness.ts';
import { switchesTogether } from './switches-together.ts';

export interface TokenView {
  readonly kind: SecretKind;
  /** Access to the evidence from the secret's issuer, if it has one. */
  readonly counterpart: Counterpart;
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  readonly warnsBecause?: TokenEvidence['warnsBecause'];
  /** Callers that may still need the retiring version, newest first. */
  readonly callersBehind: readonly Caller[];
  readonly issuer?: IssuerRecord | undefined;
  /** Whether the rotation waits for callers to move off the new version of a rotation that it superseded (a recall). */
  readonly isRecalling?: boolean;
  /** A finished rotation is being rolled back, and callers wait until verifiers accept its old version again. */
  readonly isReenabling?: boolean;
}

/** Returns the current view of a rotation. Throws `store_unreadable` if a row that it needs is damaged. */
export async function viewToken(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<TokenView> {
  const evidence = await readEvidence(hub, db, rotation.secret, rotation);
  const { kind, counterpart, participants, callersBehind, excused } = evidence;
  if (rotation.phase === 'reverting' && isReenabling(rotation, await findCurrentVersion(hub, db, rotation.secret))) {
    const blockers = findReenablingBlockers(kind, rotation, participants, await wasSupplied(hub, db, rotation));
    return {
      kind,
      counterpart,
      rotation,
      participants,
      blockers,
      unverified: [],
      callersBehind: [],
      isReenabling: true,
    };
  }
  const found =
    rotation.phase === 'planned'
      ? await blockersOfRecall(hub, db, rotation, evidence)
      : withoutStalledWindows(blockersOf(hub, rotation, evidence, excused), participants);
  const { blockers, vanished } = await allowForTurnover(hub, db, rotation, evidence, found);
  const own = counterpart.findBlockers(rotation, participants, excused);
  const all = own.length === 0 ? blockers : [...own, ...blockers];
  return {
    kind,
    counterpart,
    rotation,
    participants,
    callersBehind,
    issuer: counterpart.issuer,
    isRecalling: rotation.phase === 'planned' && blockers.length > 0,
    blockers: markLeaked(withoutReturningCallers(all, rotation), rotation),
    unverified: markLeaked(findUnverifiedOf(kind, rotation, { ...evidence, vanished }), rotation),
    warnsBecause: evidence.warnsBecause,
  };
}

/**
 * Collects what is known about a secret's participants, callers, dependents and accepted risks. `rotation` is `null` if
 * there is none, as when `rotation plan` calls this.
 */
export async function readEvidence(
  hub: Using<'evidence'>,
  db: Db,
  secret: string,
  rotation: Rotation | null,
): Promise<TokenEvidence & Pick<TokenView, 'kind' | 'counterpart'> & Pick<EvaluatedCallers, 'excused'>> {
  const acceptances = await listAcceptances(db, hub.vault, secret);
  const pods = hub.reports.podNames(secret);
  const counterpart = await readCounterpart(hub, db, secret);
  const participants = [...counterpart.observe(rotation).participants];
  const { unsettled, behind, excused, hasLost } = await evaluateCallers(hub, db, rotation, counterpart);
  await observeParticipants(hub, db, secret, rotation, (participant) => participants.push(participant), behind);
  const dependents = await listStoresAndOrphans(hub, db, secret);
  const hasOrphans = dependents.some(({ health }) => health === 'orphaned');
  const { quietWindowMs } = timingOf(hub, secret);
  return {
    participants: participants.map((one) => evaluateLostPods(withNamedSources(one, pods), rotation, quietWindowMs)),
    kind: kindOfSecret(hub.secrets, secret),
    counterpart,
    callersBehind: unsettled,
    excused,
    hasLostCallers: hasLost,
    acceptances,
    dependents,
    ...(await readStrictness(hub, db, secret, { issuer: counterpart.issuer, hasOrphans })),
    hasOldSetup: participants.some(({ seesUnits }) => seesUnits) && (await hasOldSetup(hub, db, secret)),
    switchesTogether: switchesTogether(hub, secret, rotation),
    ruleOf: (pool) => ruleOfPool(hub, pool),
    ...describeTurnover(hub, secret),
  };
}

async function findCurrentVersion({ vault }: Caches, db: Db, secret: string): Promise<number | undefined> {
  return (await listVersions(db, vault, secret)).find(({ state }) => state === 'current')?.version;
}

/** Returns the blockers of the `planned` phase, in which callers must move off the version of a superseded rotation. */
async function blockersOfRecall(
  hub: Using<'evidence'>,
  db: Db,
  rotation: Rotation,
  evidence: Pick<TokenView, 'kind' | 'counterpart' | 'participants'>,
): Promise<readonly Blocker[]> {
  const { quietWindowMs, heartbeatMs } = timingOf(hub, rotation.secret);
  const clock = { nowMs: hub.clock.now(), quietWindowMs, heartbeatMs };
  const outgoing = (await listVersions(db, hub.vault, rotation.secret)).find((one) => isEnabled(one, clock.nowMs));
  // Once the version of the superseded rotation is refused, waiting for its callers no longer helps them.
  if (outgoing === undefined) return [];
  const callers = [
    ...(await callersOfVersion(hub, db, rotation.secret, outgoing.version)),
    ...evidence.counterpart.listCallersOf(outgoing.version),
  ];
  return [...blockersOf(hub, rotation, evidence), ...findRecallBlockers(rotation, callers, clock)];
}

function blockersOf(
  hub: Caches,
  rotation: Rotation,
  { kind, participants }: Pick<TokenView, 'kind' | 'participants'>,
  excused?: ReadonlySet<string>,
): readonly Blocker[] {
  const policy = { ...timingOf(hub, rotation.secret), excused };
  const observations = { hosts: [], participants, replicas: [], verifyUntilMs: null };
  return findBlockersOf(kind, rotation, observations, policy, hub.clock.now());
}
