/**
 * Collects the unverified items of a rotation's phase. An unverified item is something that the phase depends on, but
 * that Rollcall cannot observe, such as a service without a probe. It stops the hub from advancing automatically,
 * unless an operator has accepted it or it only warns.
 *
 * Which items apply depends on what the end of the phase "claims": that the new version is accepted, that the retiring
 * version is unused, or that it no longer gives access.
 */

import { POOL_PREFIX } from '../../keys/participant.ts';
import type { SecretKind } from '../../secret-kinds/kind.ts';
import { isExcluded, type Participant, retiringVersion } from '../model/participant.ts';
import { isRunning, type Phase, type Rotation } from '../model/phases.ts';
import { findDrops } from './dropped-callers.ts';
import { findEditItems } from './edit-items.ts';
import { CALLER_CODES, nameLastCall } from './last-call.ts';
import { forOldIssuer } from './login-items.ts';
import { findOrphanItems, inPool, type PoolRule } from './orphan-items.ts';
import { findReaderItems, predictReaderItems } from './reader-items.ts';
import { type Acceptance, type AcceptedItem, findRiskIn } from './risks.ts';
import { hostOfParticipant } from './turnover.ts';
import type { Claim, Item, TokenEvidence, Unverified } from './unverified-item.ts';

export type { Acceptance, AcceptedItem, TokenEvidence, Unverified };

const claimOf: Readonly<Record<Phase, Claim | null>> = {
  planned: null,
  accept: 'accepted',
  switch: null,
  observe: 'unused',
  reverting: 'unused',
  disable: 'ended',
  withdrawing: 'ended',
  done: 'ended',
  rolled_back: 'ended',
};

/**
 * Returns the unverified items of the rotation's current phase, with accepted items and warnings marked. A rotation
 * that has ended keeps only the items about connections that may still be open, and about dependents that it has cut
 * off.
 */
export function findUnverifiedOf(kind: SecretKind, rotation: Rotation, evidence: TokenEvidence): readonly Unverified[] {
  const claim = claimOf[rotation.phase];
  const drops = findDrops(rotation, evidence.participants);
  if (claim === null)
    return drops.length === 0 ? [] : markAccepted(byPool(drops, evidence), evidence, rotation.phaseStartedAtMs);
  const retiring = retiringVersion(rotation);

  // After a leak, a connection that outlasts the old version may be the attacker's, so advance acceptances of open
  // connections do not apply.
  const isContaining = rotation.reason === 'leak' && claim === 'ended';
  const items = kind.findUnverified(claim, rotation, evidence).filter(({ code, version }) => {
    if (code === 'callers_dropped') return false;
    if (code === 'sessions_unseen') return isContaining;
    return version === undefined ? isRunning(rotation) || code === 'connections_unknown' : version === retiring;
  });
  const acceptances = evidence.acceptances.filter(
    ({ inAdvance, code }) => !(isContaining && inAdvance && code.startsWith('connections_')),
  );
  const applicable = { ...evidence, acceptances };
  const edits = findEditItems(rotation, evidence.participants);
  const readers = findReaderItems(rotation, evidence, kind.searchedIn);
  return markAccepted(
    [
      ...byPool([...drops, ...unlessIn(items, readers), ...edits, ...items], applicable),
      ...findOrphanItems({ ...evidence, locksData: kind.locksData }, rotation),
    ],
    applicable,
    rotation.phaseStartedAtMs,
  );
}

/**
 * Returns the items that a future rotation would find in any phase. It evaluates the claim `unused`, whose items
 * include those of the other claims.
 */
export function predictUnverifiedOf(
  kind: SecretKind,
  secret: string,
  evidence: TokenEvidence,
  nowMs: number,
): readonly Unverified[] {
  const found = kind
    .findUnverified('unused', { secret, excluded: [] }, evidence)
    .filter(({ code }) => code !== 'sessions_unseen');
  const edits = findEditItems({ phase: 'accept', excluded: [] }, evidence.participants);
  const items = byPool([...unlessIn(found, predictReaderItems(secret, evidence)), ...edits, ...found], evidence);
  return markAccepted([...items, ...findOrphanItems({ ...evidence, locksData: kind.locksData })], evidence, nowMs);
}

/** Returns the reader items that the kind of secret has not already reported for the same participant and code. */
function unlessIn(ofKind: readonly Item[], readers: readonly Item[]): Item[] {
  return readers.filter(({ who, code }) => !ofKind.some((item) => item.code === code && item.who === who));
}

/** Returns whether rotations continue without this service of a vanished host, by the pool's rule or an acceptance. */
export function isVanishingAccepted(
  service: { readonly pool: string | null; readonly name: string },
  rule: PoolRule,
  acceptances: readonly Acceptance[],
): boolean {
  const item = { who: inPool(service), code: 'service_vanished' };
  return rule !== 'stop' || markAccepted([item], { acceptances }, 0).some(({ accepted }) => accepted !== undefined);
}

/**
 * Returns whether an unaccepted item stops the hub from advancing automatically. With a deadline, items stop only the
 * observe phase, so that the old version is not disabled early. They do not delay the switch, because the deadline
 * would then lock out all hosts.
 */
export function waitsForOperator({ phase, terms }: Rotation, items: readonly Unverified[]): boolean {
  return (terms.deadlineMs === null || phase === 'observe') && items.some(({ accepted }) => accepted === undefined);
}

/** Returns whether the rotation waits for this verifier, and only its own agent probes it, not the hub. */
export function isOnlySelfReported(
  { id, verifies, hadListener = false, probedBy }: Participant,
  { excluded }: Rotation,
): boolean {
  return (verifies === true || hadListener) && probedBy === 'itself' && !isExcluded(id, new Set(excluded));
}

interface Stop {
  readonly phase: Phase;
  readonly items: readonly Unverified[];
  /** The rotation waits in observe even without items, because agents run some of the probes. */
  readonly isSelfReported: boolean;
}

/**
 * Returns the first phase that is set to advance automatically, but will wait for an operator, with the items that
 * cause the wait. Returns `undefined` if there is no such phase.
 */
export function predictStop(kind: SecretKind, rotation: Rotation, evidence: TokenEvidence): Stop | undefined {
  const isSelfReported =
    rotation.terms.auto === 'all' && evidence.participants.some((one) => isOnlySelfReported(one, rotation));
  const automatic = { off: [], to_disable: ['accept'], all: ['accept', 'observe'] } as const;
  for (const phase of automatic[rotation.terms.auto]) {
    // Ignore uses of the old version, which are normal before the switch, and `token_not_held`, because each rotation
    // runs a new search.
    const items = findUnverifiedOf(kind, { ...rotation, phase }, evidence).filter(
      ({ code, version, accepted }) => accepted === undefined && version === undefined && code !== 'token_not_held',
    );
    if (waitsForOperator({ ...rotation, phase }, items)) return { phase, items, isSelfReported };
  }
  return isSelfReported ? { phase: 'observe', items: [], isSelfReported } : undefined;
}

/**
 * Returns the form in which an acceptance identifies an item. It omits what differs between rotations: process ids, the
 * addresses of connections, and the service that a caller reached last.
 */
export function toAcceptedItem({ who, code, place = '', address, userAgent }: Item): AcceptedItem {
  if (['store_orphaned', 'reader_unconnected', 'edit_pending'].includes(code)) return { who, detail: place };
  const path = place.startsWith('/') ? place.replace(/ in process \d+ .*$/, '') : '';
  return address === undefined ? { who, detail: path } : { who: address, detail: userAgent ?? '' };
}

/** Returns what an operator accepts to settle only the last call of this caller, or `undefined` for any other item. */
export function toAcceptedCall(item: Item): AcceptedItem | undefined {
  if (item.atMs === undefined || !CALLER_CODES.includes(item.code)) return undefined;
  const who = nameLastCall({ ...item, at: new Date(item.atMs).toISOString() });
  return who === undefined ? undefined : { who, detail: '', isCall: true };
}

/** Replaces each ephemeral host's name with its pool, so that an acceptance also covers the hosts that replace it. */
function byPool(items: readonly Item[], { ephemeralHosts, acceptances }: TokenEvidence): readonly Item[] {
  if (!ephemeralHosts?.size) return items;
  const findRisk = findRiskIn({ acceptances });
  const named = items.map((item) => {
    const host = hostOfParticipant(item.who);
    const pool = item.address === undefined ? ephemeralHosts.get(host)?.pool : undefined;
    if (pool === undefined) return item;
    const who = POOL_PREFIX + pool + item.who.slice(host.length);
    const isAcceptedForHostOnly = findRisk(item.code, item.who) && !findRisk(item.code, who);
    return isAcceptedForHostOnly ? item : { ...item, who };
  });
  return [...new Map(named.map((item) => [JSON.stringify(item), item])).values()];
}

const warningReasons = {
  setting: 'The hub has the setting `unverified: warn`. To make such items stop rotations, set `unverified: stop`.',
  upgrade:
    'The secret was created before Rollcall 0.3.0. To make such items stop rotations, set `unverified: stop` on the hub.',
} as const;

/**
 * These items show that callers fail now or will fail at the switch, so they stop a rotation even where other items
 * only warn.
 */
const FAILING_CALLERS: ReadonlySet<string> = new Set([
  'callers_dropped',
  'backend_tls',
  'backend_not_http',
  'one_version',
]);

/**
 * Returns the items with `sinceMs` added, and with `accepted` set on those that do not stop the rotation. An item that
 * an operator has accepted carries that decision. An item that only warns is marked as accepted by the hub, with
 * `isWarning`.
 */
export function markAccepted(
  items: readonly Item[],
  {
    acceptances,
    warnsBecause,
    poolOf,
    hasOldIssuer,
  }: Pick<TokenEvidence, 'acceptances' | 'warnsBecause' | 'poolOf' | 'hasOldIssuer'>,
  sinceMs: number,
): Unverified[] {
  const keyOf = (code: string, { who, detail }: AcceptedItem) => `${code}\n${who}\n${detail}`;
  const decisions = new Map(
    acceptances
      .filter(({ inAdvance }) => !inAdvance)
      .flatMap(({ code, items: covered, ...decision }) => covered.map((one) => [keyOf(code, one), decision])),
  );
  const findRisk = findRiskIn({ acceptances, poolOf });
  // Accepting that the hosts of a pool vanish includes their services.
  const forPool = ({ code, who }: Item) =>
    code === 'service_vanished'
      ? (decisions.get(keyOf('hosts_vanished', { who: hostOfParticipant(who), detail: '' })) ??
        findRisk('hosts_vanished', who))
      : undefined;
  const forCall = (item: Item) => {
    const call = toAcceptedCall(item);
    return call && CALLER_CODES.map((code) => decisions.get(keyOf(code, call))).find(Boolean);
  };
  const adjusted = hasOldIssuer ? items.map(forOldIssuer) : items;
  return adjusted.map(({ warning, ...item }) => {
    const mayWarn = warnsBecause !== undefined && !FAILING_CALLERS.has(item.code);
    const reason = warning ?? (mayWarn ? warningReasons[warnsBecause] : undefined);
    const accepted =
      decisions.get(keyOf(item.code, toAcceptedItem(item))) ??
      findRisk(item.code, item.who) ??
      forPool(item) ??
      forCall(item);
    if (accepted !== undefined) return { ...item, sinceMs, accepted };
    // A caller that was last seen with the old version is evidence of harm, so it never only warns, even for a secret
    // that was created with 0.2.0.
    if (reason === undefined || item.code === 'caller_not_switched') return { ...item, sinceMs };
    const byHub = { by: 'the hub', reason, atMs: sinceMs };
    return { ...item, sinceMs, accepted: byHub, isWarning: true };
  });
}
