/**
 * Finds the unverified items in the rotation of a token: things about its services, hosts and callers that a phase
 * depends on, but that Rollcall cannot observe. An example is a program that checks the token but has no probe (test
 * request). A gap is a limitation in an agent's evidence, which the agent reports itself.
 */
import { POOL_PREFIX } from '../../keys/participant.ts';
import { findBlindSpot } from '../../rotation/evidence/accepted-blockers.ts';
import type { Caller } from '../../rotation/evidence/callers.ts';
import { acceptsOneVersion, isHealthCheck, isOfVendor } from '../../rotation/evidence/checked-services.ts';
import { ofUntestedLogin } from '../../rotation/evidence/login-items.ts';
import { describeRule } from '../../rotation/evidence/orphan-items.ts';
import { findRiskIn, type RiskEvidence } from '../../rotation/evidence/risks.ts';
import { type Claim, copyGap, type Item, type TokenEvidence } from '../../rotation/evidence/unverified-item.ts';
import {
  type CoverageGap,
  isCatchingUp,
  isExcluded,
  type Participant,
  serviceId,
} from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import { isEvicted } from '../../rotation/model/registry.ts';

/**
 * Lists the unverified items for `claim`, which is what finishing the phase asserts:
 *
 * - `accepted`: callers can send the new version.
 * - `unused`: nothing needs the retiring version.
 * - `ended`: the retiring version no longer gives access.
 *
 * Participants that are excluded or evicted, or from which the token was unassigned, are not examined.
 */
export function findTokenItems(
  claim: Claim,
  rotation: Pick<Rotation, 'secret' | 'excluded'>,
  evidence: TokenEvidence,
): Item[] {
  const excluded = new Set(rotation.excluded);
  const participants = evidence.participants.filter((one) => !isEvicted(one) && !one.isReleased);
  const services = new Set(
    participants.filter((one) => one.kind === 'service' && !isHealthCheck(one)).map(({ id }) => id),
  );
  const items: Item[] = [];
  // Only probes of services count. That the hub and the agents' listeners accept a version says nothing about the
  // programs that read token files.
  const isProbed = [...services].some((id) => !isExcluded(id, excluded));
  if (claim !== 'ended' && !isProbed && participants.some(({ tokenFiles }) => tokenFiles?.length)) {
    items.push({ who: rotation.secret, code: 'no_service' });
  }
  const spare = evidence.participants.filter(({ id, isSpare }) => isSpare === true && !excluded.has(id));
  if (claim !== 'ended' && evidence.isImported === true && spare.length > 0) {
    items.push({ who: rotation.secret, code: 'names_unused', count: spare.length });
  }
  for (const participant of participants) {
    if (isExcluded(participant.id, excluded)) continue;
    if (claim !== 'accepted') items.push(...ofOwnGaps(participant, evidence));
    else
      items.push(
        ...ofGaps(participant.id, participant.gaps).filter(({ code }) => code === 'login_unproven'),
        ...ofUntestedLogin(participant),
      );
    const isOwnOneVersionServer = acceptsOneVersion(participant) && !isOfVendor(participant);
    if (claim !== 'ended' && isOwnOneVersionServer && !evidence.switchesTogether)
      items.push({ who: participant.id, code: 'one_version' });
    if (claim !== 'ended') items.push(...ofSender(claim, participant, services));
  }
  if (claim !== 'unused') return items;
  const awaited = participants.filter(({ id }) => !isExcluded(id, excluded));
  for (const [pool, count] of evidence.vanished ?? []) {
    const warning = evidence.ruleOf?.(pool) === 'warn' ? describeRule(pool, 'warn') : undefined;
    items.push({ who: POOL_PREFIX + pool, code: 'hosts_vanished', count, warning });
  }
  if (evidence.hasLostCallers) items.push({ who: rotation.secret, code: 'callers_forgotten' });
  return [...items, ...ofBlindSpots(awaited, evidence), ...evidence.callersBehind.map(ofCaller)];
}

/**
 * Returns the items for a participant's gaps. It omits `usage_incomplete` if `ofBlindSpots` reports the participant: a
 * service that reports no callers does not report the agent's probes either, which is not an additional risk.
 */
function ofOwnGaps(participant: Participant, evidence: RiskEvidence): Item[] {
  return ofGaps(participant.id, participant.gaps).filter(
    ({ code }) => code !== 'usage_incomplete' || ofBlindSpots([participant], evidence).length === 0,
  );
}

/**
 * Returns an item for each participant whose use of the token cannot be observed, if an operator has accepted that
 * risk. Without such an acceptance, the participant is reported as a blocker instead.
 */
function ofBlindSpots(participants: readonly Participant[], evidence: RiskEvidence): Item[] {
  const findRisk = findRiskIn(evidence);
  return participants.flatMap((one) => {
    const code = findBlindSpot(one);
    return code === undefined || findRisk(code, one.id) === undefined ? [] : { who: one.id, code };
  });
}

/**
 * Returns the items for a caller without an agent, or for a host with its scan and its token files. `coverage_unknown`
 * means that the host's agent is too old to report what its evidence covers.
 */
function ofSender(claim: Claim, { id, kind, tokenFiles, scan }: Participant, services: ReadonlySet<string>): Item[] {
  if (kind === 'caller') return claim === 'unused' ? [{ who: id, code: 'caller_unseen' }] : [];
  if (kind !== 'host') return [];
  const searched = claim === 'unused' ? scan : null;
  const items = ofGaps(id, searched?.gaps);
  let isOutdated = searched !== null && searched.gaps === undefined;
  for (const { name, checksTokens, gaps } of tokenFiles ?? []) {
    const who = serviceId(id, name);
    items.push(...ofGaps(who, gaps));
    if (services.has(who)) continue;
    if (checksTokens === true) items.push({ who, code: 'probe_missing' });
    isOutdated ||= checksTokens === undefined;
  }
  return isOutdated ? [...items, { who: id, code: 'coverage_unknown' }] : items;
}

/** Converts gaps to items, except those that disappear once the agent has caught up with an access log. */
function ofGaps(who: string, gaps: readonly CoverageGap[] = []): Item[] {
  return gaps.filter((gap) => !isCatchingUp(gap)).map((gap) => ({ ...copyGap(gap), who }));
}

/** Returns the item for a caller that was last seen with the retiring version. */
function ofCaller(caller: Caller): Item {
  const { verifier: who, version, address, userAgent, atMs, isAmbiguous, untilMs, place, runCount } = caller;
  return {
    who,
    code: isAmbiguous ? 'caller_ambiguous' : 'caller_not_switched',
    version,
    address,
    userAgent,
    atMs,
    ...(untilMs !== undefined && { untilMs }),
    ...(runCount !== undefined && { count: runCount }),
    ...(place && { place }),
  };
}
