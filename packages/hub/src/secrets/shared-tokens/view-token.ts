/** A shared token's rotation and the observations needed to advance it. */

import { RollcallError } from '@rollcall/core/errors';
import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import { markLeaked } from '@rollcall/core/internal/leak-wording';
import { judgeLostPods, withoutStalledWindows } from '@rollcall/core/internal/risks';
import { isKey } from '@rollcall/core/internal/uses';
import {
  type Blocker,
  type Caller,
  findBlockers,
  findHandoverBlockers,
  findUnverified,
  isEnabled,
  type Participant,
  type Rotation,
  type TokenEvidence,
  type Unverified,
} from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Caches, Using } from '../../hub.ts';
import { listStoresAndOrphans, ruleOfPool } from '../dependents/list-dependents.ts';
import { timingOf } from '../evidence/timing.ts';
import { findIssuer, type IssuerRecord } from '../issuers/issuer-record.ts';
import { listAcceptances } from '../rotation/acceptances.ts';
import { listVersions } from '../versions/secrets.ts';
import { allowForTurnover, describeTurnover } from './departed-evidence.ts';
import { callersAtIssuer, issuerBlockers, observeIssuer } from './issuer-evidence.ts';
import { callersOfVersion, type JudgedCallers, judgeCallers } from './judge-callers.ts';
import { withNamedLogins, withNamedSources } from './name-workloads.ts';
import { observeParticipants } from './observe-participants.ts';
import { hasOldSetup, readStrictness } from './strictness.ts';

export interface TokenView {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  readonly warnsBecause?: TokenEvidence['warnsBecause'];
  /** Callers that may still need the retiring version, newest first. */
  readonly callersBehind: readonly Caller[];
  readonly issuer?: IssuerRecord | undefined;
  /** Callers have yet to return from the version of a superseded rotation. */
  readonly isHandingOver?: boolean;
}

export async function viewToken(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<TokenView> {
  const evidence = await readEvidence(hub, db, rotation.secret, rotation);
  const { participants, callersBehind, issuer, excused } = evidence;
  // Only the issuer's blockers keep such a rotation from advancing.
  if (awaitsValue(rotation) && issuer === undefined)
    throw new RollcallError('store_unreadable', { table: 'meta', row: `issuer ${rotation.secret}` });
  const found =
    rotation.phase === 'planned'
      ? await blockersOfHandover(hub, db, rotation, evidence)
      : withoutStalledWindows(blockersOf(hub, rotation, participants, excused), participants);
  const { blockers, vanished } = await allowForTurnover(hub, db, rotation, evidence, found);
  return {
    rotation,
    participants,
    callersBehind,
    issuer,
    isHandingOver: rotation.phase === 'planned' && blockers.length > 0,
    blockers: markLeaked(
      issuer === undefined ? blockers : [...issuerBlockers(hub, issuer, rotation, participants, excused), ...blockers],
      rotation,
    ),
    unverified: markLeaked(findUnverified(rotation, { ...evidence, vanished }), rotation),
    warnsBecause: evidence.warnsBecause,
  };
}

export async function readEvidence(
  hub: Using<'evidence'>,
  db: Db,
  secret: string,
  rotation: Rotation | null,
): Promise<TokenEvidence & Pick<TokenView, 'issuer'> & Pick<JudgedCallers, 'excused'>> {
  const acceptances = await listAcceptances(db, hub.vault, secret);
  const pods = hub.reports.podNames(secret);
  const issuer = withNamedLogins(await findIssuer(hub, db, secret), pods);
  const ofIssuer = issuer && observeIssuer(issuer, rotation);
  const participants: Participant[] = ofIssuer === undefined ? [] : [ofIssuer.participant];
  const { unsettled, behind, excused, hasLost } = await judgeCallers(hub, db, rotation, issuer);
  await observeParticipants(hub, db, secret, rotation, (participant) => participants.push(participant), behind);
  const dependents = await listStoresAndOrphans(hub, db, secret);
  const hasOrphans = dependents.some(({ health }) => health === 'orphaned');
  const { quietWindowMs } = timingOf(hub, secret);
  return {
    participants: participants.map((one) => judgeLostPods(withNamedSources(one, pods), rotation, quietWindowMs)),
    issuer,
    isKey: isKey(hub.secrets.declaration(secret)),
    encrypts: hub.secrets.declaration(secret).use === 'encrypts',
    callersBehind: unsettled,
    excused,
    hasLostCallers: hasLost,
    acceptances,
    dependents,
    ...(await readStrictness(hub, db, secret, { issuer, hasOrphans })),
    hasOldSetup: participants.some(({ seesUnits }) => seesUnits) && (await hasOldSetup(hub, db, secret)),
    ruleOf: (pool) => ruleOfPool(hub, pool),
    ...describeTurnover(hub, secret),
  };
}

async function blockersOfHandover(
  hub: Using<'evidence'>,
  db: Db,
  rotation: Rotation,
  { participants, issuer }: Pick<TokenView, 'participants' | 'issuer'>,
): Promise<readonly Blocker[]> {
  const { quietWindowMs, heartbeatMs } = timingOf(hub, rotation.secret);
  const clock = { nowMs: hub.clock.now(), quietWindowMs, heartbeatMs };
  const outgoing = (await listVersions(db, hub.vault, rotation.secret)).find((one) => isEnabled(one, clock.nowMs));
  // Once the version of the superseded rotation is refused, waiting for its callers no longer helps them.
  if (outgoing === undefined) return [];
  const callers = [
    ...(await callersOfVersion(hub, db, rotation.secret, outgoing.version)),
    ...(issuer === undefined ? [] : callersAtIssuer(issuer, outgoing.version)),
  ];
  return [...blockersOf(hub, rotation, participants), ...findHandoverBlockers(rotation, callers, clock)];
}

function blockersOf(
  hub: Caches,
  rotation: Rotation,
  participants: readonly Participant[],
  excused?: ReadonlySet<string>,
): readonly Blocker[] {
  const terms = hub.secrets.declaration(rotation.secret);
  const policy = { ...timingOf(hub, rotation.secret), excused, isKey: isKey(terms), signs: terms.use === 'signs' };
  const observations = { hosts: [], participants, replicas: [], verifyUntilMs: null };
  return findBlockers(rotation, observations, policy, hub.clock.now());
}
