/**
 * Turns the reports of an issuer into evidence for a rotation. An issuer is the part of one agent that creates and
 * disables the credentials of a database login or an API key. It also reports which versions the database or vendor
 * accepts, and who uses them. The rotation code reads all this through the `Counterpart` interface.
 */

import { hasAnsweredCheck } from '@rollcall/core/internal/awaited-value';
import type { PodNames } from '@rollcall/core/internal/callers';
import { findWaiting } from '@rollcall/core/internal/passes';
import type { Answer } from '@rollcall/core/internal/return-hosts';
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
import type { PlanAnswer } from '@rollcall/protocol';
import type { Caches, Using } from '../../hub.ts';
import { wouldMisread } from '../../legacy/old-readers.ts';
import { emptyParticipant } from '../evidence/empty-participant.ts';
import { timingOf } from '../evidence/timing.ts';
import type { Counterpart } from '../kinds/counterpart.ts';
import { hasFields } from '../versions/value-text.ts';
import { isTooOld } from './check-start.ts';
import { type IssuerRecord, isIssuerGone, showIssuer } from './issuer-record.ts';
import { findLogins } from './old-passwords.ts';

/** Returns the `Counterpart` for a secret with an issuer. It is a snapshot, based on the issuer's record `stored`. */
export function issuerCounterpart(hub: Using<'evidence'>, secret: string, stored: IssuerRecord): Counterpart {
  const issuer = withNamedLogins(stored, hub.reports.podNames(secret));
  return {
    issuer,
    delayMs: issuer.evidence?.usage?.delayMs ?? 0,
    observe: (rotation) => observeIssuer(issuer, rotation),
    listCallersOf: (version) => callersAtIssuer(issuer, version),
    listSessions: () =>
      (issuer.evidence?.usage?.callers ?? [])
        .filter(({ open }) => open > 0)
        .map((use) => ({ ...use, host: null, verifier: issuerId(issuer.host) })),
    answer: (rotation) => answerOfIssuer(hub, issuer, rotation),
    findBlockers: (rotation, participants, excused) => issuerBlockers(hub, issuer, rotation, participants, excused),
    // A temporary move to the second login (`detour`) is urgent while `secret enable` is waiting for it.
    isUrgent: (db) =>
      issuer.oldPasswords?.detour !== undefined &&
      findLogins(hub, db, secret).then((logins) => logins !== undefined && findWaiting(logins) !== undefined),
    plan: (nowMs) => planIssuer(hub, secret, issuer, nowMs),
  };
}

/**
 * Returns the record with its callers identified by their pods, where those are known. Do not store the result, because
 * the issuer's next report is compared with the record by address.
 */
function withNamedLogins(issuer: IssuerRecord, pods: PodNames): IssuerRecord {
  if (issuer.evidence?.usage === undefined || pods.stamp === '') return issuer;
  const { usage } = issuer.evidence;
  const callers = usage.callers.map((one) => pods.caller({ ...one, verifier: issuerId(issuer.host) }));
  return { ...issuer, evidence: { ...issuer.evidence, usage: { ...usage, callers } } };
}

/**
 * Returns the issuer as a participant, and its callers without an open connection whose last login used the retiring
 * version. The issuer takes part as a service, so its gaps and callers are planned, shown and accepted like those of
 * any other service.
 */
function observeIssuer(
  { host, evidence }: IssuerRecord,
  rotation: Rotation | null,
): ReturnType<Counterpart['observe']> {
  const id = issuerId(host);
  const running = rotation !== null && isRunning(rotation) ? rotation : null;
  const usage = evidence?.usage;
  const isCurrent = running !== null && evidence?.rotation === running.id;
  const callers = isCurrent ? (usage?.callers ?? []).filter(({ version }) => version === retiringVersion(running)) : [];
  const sources = callers.map(({ address, userAgent, atMs }) => ({ address, userAgent, atMs, route: '', host: null }));
  // Usage data matters only while both versions work. After that, a test of the disabled version proves more.
  const needsUsage = running === null || phases[running.phase].verifierAccepts.length === 2;
  const counts = { count: 0, uses: 0, lastUseMs: sources[0]?.atMs ?? null, forgottenMs: null };
  return {
    participants: [
      {
        ...emptyParticipant(id),
        kind: 'service',
        // `issuerBlockers` replaces the usual requirements for verifiers.
        verifies: false,
        probe: null,
        gaps: usage?.gaps.filter(({ code }) => needsUsage || code === 'sessions_unseen'),
        evidence:
          usage === undefined
            ? null
            : { recorder: usage.session, fromMs: usage.sinceMs, untilMs: usage.untilMs, ...counts, sources },
      },
    ],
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

/** Returns the callers whose last login used the version `wanted`, or that still have a connection open with it. */
function callersAtIssuer({ host, evidence }: IssuerRecord, wanted: number): Caller[] {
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

/**
 * Returns the issuer's report in the form of a probe, which is `null` without a current report for this rotation. The
 * old version counts as accepted, because an issuer lists the new version as refused only after it has seen the old one
 * work.
 */
function answerOfIssuer(hub: Caches, issuer: IssuerRecord, rotation: Rotation): Answer {
  const who = issuerId(issuer.host);
  const { evidence } = issuer;
  if (evidence?.rotation !== rotation.id || isSilent(evidence, hub.clock.now()) || isIssuerGone(hub, issuer))
    return { who, probe: null };
  return { who, probe: { accepts: [...evidence.accepts, rotation.from], refuses: evidence.refuses } };
}

function issuerBlockers(
  hub: Caches,
  issuer: IssuerRecord,
  rotation: Rotation,
  participants: readonly Participant[],
  excused: ReadonlySet<string>,
): Blocker[] {
  const policy = { ...timingOf(hub, rotation.secret), excused };
  // Ignore the last report of an issuer that is gone or offline.
  const blockers = isIssuerGone(hub, issuer)
    ? findIssuerBlockers(rotation, { host: issuer.host }, policy, hub.clock.now()).map(
        (one): Blocker => ({ ...one, code: 'issuer_gone' }),
      )
    : findIssuerBlockers(rotation, isOffline(hub, issuer) ? { host: issuer.host } : issuer, policy, hub.clock.now());
  if (!isRunning(rotation) || !hub.secrets.versions(rotation.secret).some(hasFields)) return blockers;
  // A host with an old agent may have joined since the rotation started. Its scan for copies would find nothing, and it
  // does not receive values that consist of several fields.
  const isOld = (id: string): boolean =>
    (rotation.phase === 'observe' && isTooOld(hub, id)) ||
    (['accept', 'switch', 'observe'].includes(rotation.phase) && wouldMisread(hub, id, rotation.secret));
  const old = participants.filter(({ id }) => isOld(id) && !rotation.excluded.includes(id));
  return [
    ...blockers,
    ...old.map(({ id }): Blocker => ({ who: id, code: 'agent_outdated', sinceMs: rotation.phaseStartedAtMs })),
  ];
}

const OBSTACLE = {
  code: 'issuer_pending',
  message: 'The issuer would be unable to create the new version.',
  hint: 'Fix the problem that the issuer reports, and run the plan again.',
};

function planIssuer(hub: Caches, secret: string, issuer: IssuerRecord, nowMs: number): ReturnType<Counterpart['plan']> {
  const blockers = predictIssuerBlockers(hub, issuer, nowMs);
  const originalLogin = planPasses(issuer, hub.secrets.stateOf(secret).staying);
  const hasObstacle = issuer.evidence?.obstacle !== undefined && blockers.some(({ code }) => code === 'issuer_problem');
  return {
    blockers,
    ...showIssuer(secret, issuer, nowMs),
    ...(originalLogin && { originalLogin }),
    ...(hasObstacle && { refusal: { ...OBSTACLE, hosts: [issuer.host] } }),
  };
}

/**
 * Returns the original login and the number of passes (`legs`) for `rotation plan`. A rotation needs two passes if it
 * moves programs to a temporary login and then back. Returns `undefined` if the issuer reports no original login.
 */
function planPasses(issuer: IssuerRecord, current: number): PlanAnswer['originalLogin'] {
  const original = issuer.evidence?.original;
  if (original === undefined) return undefined;
  const { login: name, returns, away } = original;
  return { name, returns, legs: returns && !away.includes(current) ? 2 : 1 };
}

function predictIssuerBlockers(hub: Caches, issuer: IssuerRecord, sinceMs: number): Blocker[] {
  const who = issuerId(issuer.host);
  const place = issuer.evidence?.problem ?? issuer.evidence?.obstacle;
  if (isIssuerGone(hub, issuer)) return [{ who, code: 'issuer_gone', sinceMs }];
  if (isSilent(issuer.evidence, sinceMs) || isOffline(hub, issuer)) return [{ who, code: 'issuer_silent', sinceMs }];
  if (!hasAnsweredCheck(issuer)) return [{ who, code: 'issuer_report_pending', sinceMs }];
  return place === undefined ? [] : [{ who, code: 'issuer_problem', place, sinceMs }];
}

/**
 * Returns whether the issuer's host has stopped sending heartbeats. This shows an outage sooner than the issuer's
 * reports do, because a slow step can delay those for minutes.
 */
function isOffline({ registry, clock }: Caches, { host }: IssuerRecord): boolean {
  const entry = registry.get(host);
  const nowMs = clock.monotonic();
  return entry !== undefined && hasMissedHeartbeats(entry, nowMs) && !isHostFresh(entry, nowMs);
}
