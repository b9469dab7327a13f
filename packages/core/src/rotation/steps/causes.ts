/**
 * Groups the problems of a rotation by their cause, so that the hub alerts operators once for each fault, and only
 * after the fault has lasted for a while.
 *
 * One fault has many "symptoms". A forgotten job is first a blocker and later an unverified item, and a broken service
 * shows up in every phase and between rotations. All symptoms of one fault get the same cause key.
 */
import type { Unverified } from '../evidence/unverified.ts';
import { type Blocker, isActionable } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';
import { isOpenDrop, judgePhase, needsFix } from '../model/verdict.ts';

export type Symptom = Pick<
  Unverified,
  'who' | 'code' | 'tokenFile' | 'path' | 'address' | 'userAgent' | 'atMs' | 'untilMs' | 'place'
>;

export interface Cause {
  /** Identifies the fault. The same service on many hosts has one key. */
  readonly key: string;
  /**
   * If set, the duration is measured separately for each host. During a rolling deployment, some host always has the
   * symptom, but none has it for long.
   */
  readonly host?: string;
  /** How long the cause must last before the hub sends an alert. With `Infinity`, it is timed but not yet alerted. */
  readonly afterMs: number;
}

/** A group of symptoms that may stall a rotation, with their causes. */
export interface Holdup {
  readonly reason: 'blocked' | 'unverified';
  readonly items: readonly Symptom[];
  readonly causes: readonly Cause[];
}

export interface HoldupContext {
  readonly nowMs: number;
  readonly heartbeatMs: number;
  readonly quietWindowMs: number;
  readonly issuerHost: string | undefined;
  /** Whether unverified items are all that keeps the phase from ending. */
  readonly needsDecision: boolean;
}

/**
 * The heartbeats for which a fault may last without an alert: 15 minutes by default, enough for a reboot or deployment.
 */
export const HEALING_HEARTBEATS = 90;
const MAX_DELAY_MS = 86_400_000;

const WRONG_ANSWERS: ReadonlySet<string> = new Set(['version_rejected', 'any_token_accepted', 'version_accepted']);
/** These wait for another host, which has its own symptom. */
const QUEUED: ReadonlySet<string> = new Set(['switch_pending', 'restart_waiting']);

/** Returns whether the blocker waits for work that is in progress, and not for a period of time or for another host. */
function isUnfinishedWork(blocker: Blocker): boolean {
  return !needsFix(blocker) && isActionable(blocker) && !QUEUED.has(blocker.code);
}

/** Jobs run as long as they need, and re-encrypting a large database can take hours. */
const OPEN_ENDED: ReadonlySet<string | undefined> = new Set([
  'jobs_running',
  'run_process_running',
  'reencryption_running',
]);

/** Returns the blockers that normally clear within minutes. */
export function listBriefWaits(view: {
  readonly blockers: readonly Blocker[];
  readonly participants?: readonly Participant[] | undefined;
}): Blocker[] {
  const brief = view.blockers.filter(
    (one) => isUnfinishedWork(one) && !OPEN_ENDED.has(one.code) && !OPEN_ENDED.has(one.problem),
  );
  if (brief.length === 0) return [];
  const restarting = new Set(view.blockers.flatMap(({ who, tokenFile }) => (tokenFile === undefined ? [] : who)));
  const draining = new Set(view.participants?.filter(mayBeDraining).map(({ id }) => id));
  // A search can wait for a restart on its host, which has its own blocker.
  return brief.filter(({ who, code }) => !draining.has(who) && !(code === 'scan_pending' && restarting.has(who)));
}

/**
 * Returns whether a program of the host waits for a restart that follows a drain command. That command has its own
 * timeout.
 */
function mayBeDraining({ tokenFiles }: Participant): boolean {
  return tokenFiles?.some(({ programs }) => programs?.some(({ drains, isBehind }) => drains && isBehind)) === true;
}

/**
 * Returns the groups of symptoms that may stall an unattended rotation until an operator acts, most urgent first. Each
 * cause says how long it must last before an alert.
 */
export function findHoldups(
  view: { readonly blockers: readonly Blocker[]; readonly unverified?: readonly Unverified[] | undefined },
  { nowMs, heartbeatMs, quietWindowMs, issuerHost, needsDecision }: HoldupContext,
): Holdup[] {
  const { blocked, unverified } = judgePhase(view);
  const healingMs = HEALING_HEARTBEATS * heartbeatMs;
  // A delay that is short compared with the rotation itself. By default, it covers a host that is off for a night.
  const delayMs = Math.min(MAX_DELAY_MS, quietWindowMs / 3);
  const mayReturn = ({ code, atMs }: Symptom): boolean =>
    code === 'host_offline' && atMs !== undefined && nowMs - atMs < delayMs;
  const holdup = (reason: Holdup['reason'], items: readonly Symptom[], afterMs: number): Holdup => ({
    reason,
    items,
    causes: items.flatMap((item) => {
      // A gap in the evidence needs its own decision, whatever else was wrong with the service.
      const suffix = reason === 'unverified' && item.address === undefined ? ` ${item.code}` : '';
      return causesOf(item, afterMs, issuerHost).map((cause) => ({ ...cause, key: cause.key + suffix }));
    }),
  });
  const toFix = blocked.filter((item) => !mayReturn(item));
  const toDecide = unverified.filter((item) => item.untilMs === undefined && !isOpenDrop(item));
  // These should need only time. If they last, something hangs without an error.
  const slow = view.blockers.filter(isUnfinishedWork);
  const broken = holdup('blocked', toFix, healingMs);
  // Also time each cause across all hosts, because a pool may replace each broken host before its own delay has passed.
  const onAnyHost = [...new Set(broken.causes.map(({ key }) => key))].map((key) => ({ key, afterMs: 4 * healingMs }));
  // An ambiguous caller restarts the quiet window with each run, so the phase would never reach the point of a
  // decision.
  const ambiguous = needsDecision ? [] : toDecide.filter(({ code }) => code === 'caller_ambiguous');
  return [
    holdup('unverified', unverified.filter(isOpenDrop), 0),
    { ...broken, causes: [...broken.causes, ...onAnyHost] },
    holdup('unverified', ambiguous, healingMs),
    holdup('unverified', toDecide, needsDecision ? healingMs : Infinity),
    holdup('blocked', slow, blocked.length === 0 ? Math.max(4 * healingMs, delayMs) : Infinity),
  ].filter(({ items }) => items.length > 0);
}

/**
 * Returns the causes of a symptom. Callers are grouped by name, services by their name across hosts, and all problems
 * of the issuer together. A wrong answer to a probe gets an additional cause, so that it is alerted even if the service
 * already has another fault.
 */
export function causesOf(symptom: Symptom, afterMs: number, issuerHost?: string): Cause[] {
  const { who, code, address, userAgent } = symptom;
  // The next run of a job can have another address, and reach another service.
  if (address !== undefined) return [{ key: `caller ${userAgent || address}`, afterMs }];
  const [host = who, service = symptom.tokenFile] = who.split('/');
  const isIssuerProblem = code.startsWith('issuer_') || (code === 'host_offline' && host === issuerHost);
  if (isIssuerProblem) return [{ key: 'issuer', afterMs }];
  if (code === 'host_offline') return [{ key: `${code} ${host}`, afterMs }];
  // The same path on many hosts comes from one image or playbook.
  if (service === undefined) return [{ key: `${code} ${symptom.place ?? ''}`, host, afterMs }];
  const keys = [`service ${service}`, ...(WRONG_ANSWERS.has(code) ? [`service ${service} ${code}`] : [])];
  return keys.map((key) => ({ key, host, afterMs }));
}
