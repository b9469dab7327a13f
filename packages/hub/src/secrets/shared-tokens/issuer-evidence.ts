/** Adds the issuer to what a rotation observes. */
import { hasAnsweredCheck } from '@rollcall/core/internal/awaited-value';
import { findIssuerBlockers, isSilent, issuerId } from '@rollcall/core/issuers';
import { hasMissedHeartbeats, isHostFresh } from '@rollcall/core/liveness';
import {
  type Blocker,
  type Caller,
  isRunning,
  type Participant,
  phases,
  type Rotation,
  retiringVersion,
} from '@rollcall/core/rotation';
import type { Caches } from '../../hub.ts';
import { wouldMisread } from '../../legacy/old-readers.ts';
import { timingOf } from '../evidence/timing.ts';
import { hasFields, isTooOld } from '../issuers/check-start.ts';
import { type IssuerRecord, isIssuerGone } from '../issuers/issuer-record.ts';
import { emptyParticipant } from './observe-participants.ts';

/** The issuer is a service, so its gaps and callers are planned, shown and accepted like those of any other. */
export function observeIssuer(
  { host, evidence }: IssuerRecord,
  rotation: Rotation | null,
): { participant: Participant; callersBehind: Caller[] } {
  const id = issuerId(host);
  const running = rotation !== null && isRunning(rotation) ? rotation : null;
  const usage = evidence?.usage;
  const isCurrent = running !== null && evidence?.rotation === running.id;
  const callers = isCurrent ? (usage?.callers ?? []).filter(({ version }) => version === retiringVersion(running)) : [];
  const sources = callers.map(({ address, userAgent, atMs }) => ({ address, userAgent, atMs, route: '', host: null }));
  // Once the version is disabled, a test proves more than any usage data.
  const needsUsage = running === null || phases[running.phase].verifierAccepts.length === 2;
  const counts = { count: 0, uses: 0, lastUseMs: sources[0]?.atMs ?? null, forgottenMs: null };
  return {
    participant: {
      ...emptyParticipant(id),
      kind: 'service',
      // `issuerBlockers` takes the place of the requirements for verifiers.
      verifies: false,
      probe: null,
      gaps: usage?.gaps.filter(({ code }) => needsUsage || code === 'sessions_unseen'),
      evidence:
        usage === undefined
          ? null
          : { recorder: usage.session, fromMs: usage.sinceMs, untilMs: usage.untilMs, ...counts, sources },
    },
    callersBehind: callers
      .filter(({ isLatest, open }) => isLatest && open === 0)
      .map(({ version, address, userAgent, atMs, pod }: Omit<Caller, 'host' | 'verifier'>) => ({
        ...(pod !== undefined && { pod }),
        version,
        address,
        userAgent,
        atMs,
        host: null,
        verifier: id,
      })),
  };
}

/** The callers in the other system that have not left this version. */
export function callersAtIssuer({ host, evidence }: IssuerRecord, wanted: number): Caller[] {
  return (evidence?.usage?.callers ?? [])
    .filter(({ version, isLatest, open }) => version === wanted && (isLatest || open > 0))
    .map(({ version, address, userAgent, atMs }) => ({
      version,
      address,
      userAgent,
      atMs,
      host: null,
      verifier: issuerId(host),
    }));
}

export function issuerBlockers(
  hub: Caches,
  issuer: IssuerRecord,
  rotation: Rotation,
  participants: readonly Participant[],
  excused: ReadonlySet<string>,
): Blocker[] {
  const policy = { ...timingOf(hub, rotation.secret), excused };
  // The last report of an issuer that is gone counts for nothing.
  const blockers = isIssuerGone(hub, issuer)
    ? findIssuerBlockers(rotation, { host: issuer.host }, policy, hub.clock.now()).map(
        (one): Blocker => ({ ...one, code: 'issuer_gone' }),
      )
    : findIssuerBlockers(rotation, isOffline(hub, issuer) ? { host: issuer.host } : issuer, policy, hub.clock.now());
  if (!isRunning(rotation) || !hub.secrets.versions(rotation.secret).some(hasFields)) return blockers;
  // A host may have joined since the start. Its search for copies would find nothing, and it gets no shaped value.
  const isOld = (id: string): boolean =>
    (rotation.phase === 'observe' && isTooOld(hub, id)) ||
    (['accept', 'switch', 'observe'].includes(rotation.phase) && wouldMisread(hub, id, rotation.secret));
  const old = participants.filter(({ id }) => isOld(id) && !rotation.excluded.includes(id));
  return [
    ...blockers,
    ...old.map(({ id }): Blocker => ({ who: id, code: 'agent_outdated', sinceMs: rotation.phaseStartedAtMs })),
  ];
}

/** For `rotation plan`. */
export function predictIssuerBlockers(hub: Caches, issuer: IssuerRecord | undefined, sinceMs: number): Blocker[] {
  if (issuer === undefined) return [];
  const [who, place] = [issuerId(issuer.host), issuer.evidence?.problem ?? issuer.evidence?.obstacle];
  if (isIssuerGone(hub, issuer)) return [{ who, code: 'issuer_gone', sinceMs }];
  if (isSilent(issuer.evidence, sinceMs) || isOffline(hub, issuer)) return [{ who, code: 'issuer_silent', sinceMs }];
  if (!hasAnsweredCheck(issuer)) return [{ who, code: 'issuer_report_pending', sinceMs }];
  return place === undefined ? [] : [{ who, code: 'issuer_problem', place, sinceMs }];
}

/** A slow step can delay a report for minutes, but not the heartbeats. */
function isOffline({ registry, clock }: Caches, { host }: IssuerRecord): boolean {
  const [entry, nowMs] = [registry.get(host), clock.monotonic()];
  return entry !== undefined && hasMissedHeartbeats(entry, nowMs) && !isHostFresh(entry, nowMs);
}
