/**
 * Lists the notices for the webhook job. A notice describes a situation that operators should know about now, such as a
 * blocked rotation or an expiring secret. Each round of the job derives the notices from the stored state, so a crash
 * loses none. `announce.ts` decides when a notice becomes an event, which is the message that the hub sends.
 */

import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import { type Cause, causesOf, findHoldups, HEALING_HEARTBEATS, type Symptom } from '@rollcall/core/internal/causes';
import { evaluateExpiry } from '@rollcall/core/internal/declaring';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import { describeUnrevoked } from '@rollcall/core/internal/old-values';
import { isSecondPass, secondPassIdOf } from '@rollcall/core/internal/passes';
import { type Finding, listFixes, toRemedyRow } from '@rollcall/core/internal/remedies';
import { describeVerification, type VerificationGap } from '@rollcall/core/internal/verification';
import { type Attention, findAttention, isRehearsal, isRunning, type Rotation } from '@rollcall/core/rotation';
import { countOf } from '@rollcall/core/wording';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { listOpenCompromises } from '../../operations/contain/show-compromises.ts';
import { readRecent } from '../../operations/rotate/read-recent.ts';
import { rotatorOf } from '../../operations/rotate/rotator-of.ts';
import { listRotationRows } from '../../operations/schedule/calendar.ts';
import { findIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readCutOff } from '../../secrets/phases/enter-phase.ts';
import { readGaps } from '../../secrets/phases/verification.ts';
import { currentExpiry } from '../../secrets/policy/declarations.ts';
import { policyOf, quietWindowOf } from '../../secrets/policy/policy.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { ObservedRotation } from '../../secrets/rotation/rotator.ts';
import { wasReopened } from '../../secrets/shared-tokens/reenabling.ts';
import { listOldValues } from '../../secrets/versions/old-values.ts';
import { listIssuerStates } from '../health/issuer-states.ts';
import { nameSymptoms } from './name-symptoms.ts';

/**
 * A situation to announce. It has a `key`, `causes` or both, by which later rounds recognize that the situation was
 * already announced.
 */
export interface Notice {
  /** Identifies the situation, and stays the same as long as the situation lasts. */
  readonly key?: string;
  /**
   * The underlying faults, each with the time that it may last before it is announced. Notices that share a cause
   * become one event.
   */
  readonly causes?: readonly Cause[];
  readonly type:
    | 'rotation.needs_operator'
    | 'rotation.ended'
    | 'rotation.caller_refused'
    | 'dependent.unhealthy'
    | 'secret.expiring'
    | 'host.compromised'
    | 'webhook.test';
  readonly text: string;
  readonly data: Readonly<Record<string, unknown>>;
  /**
   * Whether the situation may clear by itself, such as a probe that fails during a restart. If so, the notice is
   * announced only after it has lasted for a few heartbeats.
   */
  readonly mayClear?: boolean;
  /** The names of everything that the rotation waits for, including items that `data` omits for length. */
  readonly waitsFor?: readonly string[];
}

type Deps = Using<'evidence' | 'replicas'>;

/** The maximum length of a list in a notice's `data`. */
export const LISTED_ITEMS = 20;
const NAMES_IN_TEXT = 5;
/** A caller that has not been refused for this long needs no reminder. */
const REFUSED_RECENTLY_MS = 3_600_000;

const situations: Readonly<Record<Attention['reason'], string>> = {
  paused: 'was paused automatically',
  blocked: 'is blocked',
  unverified: 'needs a decision about unverified items',
  ready: 'is waiting for an operator to advance it',
};

/**
 * Returns the notices for all current situations. Omits rotations that finished before `sinceMs`, and rotations whose
 * rows are damaged.
 */
export async function listNotices(hub: Deps, sinceMs: number): Promise<Notice[]> {
  const rows = await hub.db
    .selectFrom('rotations')
    .select(['id', 'phase'])
    .where((e) => e.or([e('phase', 'not in', ['done', 'rolled_back']), e('phase_since', '>=', sinceMs)]))
    .orderBy('phase_since')
    .execute();
  const notices: Notice[] = [];
  const ids = new Set(rows.map(({ id }) => id));
  for (const row of rows) {
    // The hub's checks report damaged rows.
    const rotationNotices = await awaitOrUnreadable(describeRotation(hub, row, ids.has(secondPassIdOf(row.id))));
    if (rotationNotices !== 'unreadable') notices.push(...rotationNotices);
  }
  const issuers = await describeIssuers(hub);
  return [
    ...notices,
    ...(await describeRefused(hub)),
    ...(await describeOverdue(hub, [...notices, ...issuers])),
    ...issuers,
    ...describeExpiries(hub),
    ...(await describeOldValues(hub)),
    ...(await describeCompromises(hub)),
  ];
}

/**
 * Returns the notices for one rotation, or none for a rehearsal (a trial rotation). `hasSecondPass` means that this is
 * the first pass of a database rotation, which moves programs to a temporary login, and that the second pass, which
 * moves them back, has started.
 */
async function describeRotation(
  hub: Deps,
  listed: { readonly id: string; readonly phase: string },
  hasSecondPass: boolean,
): Promise<Notice[]> {
  const rotation = await findRotation(hub.db, hub.vault, listed.id);
  if (rotation === undefined || isRehearsal(rotation)) return [];
  const cutOff = describeCutOff(rotation, await readCutOff(hub, hub.db, rotation));
  if (isRunning(rotation))
    return [...cutOff, ...describeFailedCutover(hub, rotation), ...(await describeNeeds(hub, rotation))];
  // The rotation finished after it was listed, so only the next round knows whether a second pass follows.
  if (rotation.phase !== listed.phase) return cutOff;
  // The rotation finished and was then rolled back. The first result may have been announced under the usual key.
  if (rotation.phase === 'rolled_back' && (await wasReopened(hub, rotation)))
    return [{ ...describeEnd(rotation, false), key: `${rotation.id} ended again` }];
  // The second pass announces the completion. After a leak the first pass does too, because it disables the leaked
  // version.
  if (hasSecondPass && rotation.reason !== 'leak') return cutOff;
  const end = describeEnd(rotation, hasSecondPass);
  return [
    ...cutOff,
    rotation.phase === 'done' ? withVerification(rotation.secret, end, await readGaps(hub, hub.db, rotation.id)) : end,
  ];
}

/** Returns a notice about the hosts that still used the old version at the deadline, if there are any. */
function describeCutOff(rotation: Rotation, hosts: readonly string[]): Notice[] {
  if (hosts.length === 0) return [];
  const text = `${titleOf(rotation)} reached its deadline and cut off ${toNames(hosts)}. ${seeStatus(rotation)}`;
  const callers = hosts.slice(0, LISTED_ITEMS).map((host) => ({ host }));
  const data = { ...dataOf(rotation), version: rotation.from, count: hosts.length, callers };
  return [{ key: `${rotation.id} cut_off`, type: 'rotation.caller_refused', text, data }];
}

/**
 * Returns a notice if the rotation's cutover (the switch of all hosts at one moment) failed. The notice does not wait
 * for the rollback, because requests have probably failed, and the rollback may not finish for days.
 */
function describeFailedCutover({ secrets }: Deps, rotation: Rotation): Notice[] {
  const cutover = secrets.cutovers().get(rotation.secret);
  if (cutover?.rotation !== rotation.id || cutover.failure === undefined) return [];
  const situation = 'is being rolled back, because its cutover failed at';
  return [
    describeNeed(
      rotation,
      { key: `${rotation.id} cutover_failed`, reason: 'blocked', items: [cutover.failure], situation },
      undefined,
    ),
  ];
}

function describeEnd(rotation: Rotation, hasSecondPass: boolean): Notice {
  const done = hasSecondPass
    ? 'has disabled the leaked version. Programs then return to the original login'
    : 'is done';
  const text = `${titleOf(rotation)} ${rotation.phase === 'done' ? done : 'was rolled back'}.`;
  return { key: `${rotation.id} ended`, type: 'rotation.ended', text, data: dataOf(rotation) };
}

/**
 * Adds to the notice of a completed rotation whether the rotation is verified. The text contains only the first reason
 * why it is not, because a chat message must stay short.
 */
function withVerification(secret: string, end: Notice, gaps: readonly VerificationGap[]): Notice {
  const [first] = describeVerification(secret, gaps, (word) => toNames([word])).reasons;
  const result = first === undefined ? 'It is verified.' : `It is not verified. ${first.text}`;
  const verification = describeVerification(secret, gaps.slice(0, LISTED_ITEMS));
  return { ...end, text: `${end.text} ${result}`, data: { ...end.data, verification } };
}

/** One reason why a running rotation needs an operator. */
interface Need extends Pick<Notice, 'key' | 'causes' | 'mayClear' | 'waitsFor'> {
  readonly reason: Attention['reason'];
  readonly items: readonly Symptom[];
  /** Replaces the default wording for `reason` from `situations`. */
  readonly situation?: string;
}

/** Returns a notice for each reason why a running rotation needs an operator. */
async function describeNeeds(hub: Deps, rotation: Rotation): Promise<Notice[]> {
  const { secret } = rotation;
  const issuer = await awaitOrUnreadable(findIssuer(hub, hub.db, secret));
  const issuerHost = issuer === 'unreadable' ? undefined : issuer?.host;
  // A failed restart has its own notice, however many rotations it blocks.
  const isFailedRestart = ({ reason, items }: Need): boolean =>
    reason === 'blocked' && items.every((item) => hub.restartTurns.hasFailedAt(secret, item));
  const needs = await readRecent(hub, rotation, {
    name: 'needs',
    rotator: rotatorOf(secret),
    summarize: (view) => listNeeds(hub, view, issuerHost).filter((need) => !isFailedRestart(need)),
  });
  return needs.map((need) => describeNeed(rotation, need, issuerHost));
}

function listNeeds(hub: Deps, view: ObservedRotation, issuerHost: string | undefined): Need[] {
  const { secret, pausedBecause } = view.rotation;
  const attention = findAttention(view, rotatorOf(secret).continuesAutomatically(view));
  const canHeal = pausedBecause === null && attention?.reason !== 'ready';
  if (canHeal && givesTimeToHeal(hub, secret)) {
    return findHoldups(view, {
      nowMs: hub.clock.now(),
      heartbeatMs: hub.settings.heartbeatMs,
      quietWindowMs: quietWindowOf(hub, secret),
      issuerHost,
      needsDecision: attention?.reason === 'unverified',
    });
  }
  return attention === null ? [] : [toUrgentNeed(view.rotation, attention)];
}

/**
 * Returns whether the hub waits for the secret's faults to clear before it sends an alert. It waits only if the policy
 * is unattended, and never while a rotation runs because of a leak or with a deadline.
 */
function givesTimeToHeal(hub: Deps, secret: string): boolean {
  const run = hub.secrets.rotation(secret);
  const isUrgent = run !== undefined && isRunning(run) && (run.reason === 'leak' || run.terms.deadlineMs !== null);
  return policyOf(hub, secret).unattended === true && !isUrgent;
}

/** Builds the need for a fault that is announced without the waiting time of an unattended policy. */
function toUrgentNeed({ id, phase, pausedBecause }: Rotation, { reason, items }: Attention): Need {
  const need = { reason, items, waitsFor: items.map(({ who }) => who) };
  const hasReturnedHosts = pausedBecause !== null && 'refusedBy' in pausedBecause;
  if (!hasReturnedHosts) return { ...need, key: `${id} ${phase} ${reason}`, mayClear: reason !== 'ready' };
  // Requests may have failed, so this need omits `mayClear` and is announced at once. The causes prevent a second
  // announcement of the same fault.
  const service = pausedBecause.refusedBy?.split('/').at(-1);
  return {
    ...need,
    key: `${id} returned ${service}`,
    causes: items.flatMap((item) => causesOf(item, Infinity)),
    situation: 'has switched its hosts back to the old version, and continues when the new version is accepted by',
  };
}

function describeNeed(rotation: Rotation, need: Need, issuerHost: string | undefined): Notice {
  const { reason, items, situation = situations[reason], ...identity } = need;
  const names = items.length === 0 ? '' : `: ${toNames(nameSymptoms(items))}`;
  const advice = [seeStatus(rotation), describeEarlierDeadline(rotation)].filter(Boolean).join(' ');
  // Receivers expect `issuer_pending` as the first item while the issuer has not created the new version.
  const lacksValue = issuerHost !== undefined && awaitsValue(rotation);
  const all: readonly Symptom[] = lacksValue ? [{ who: issuerHost, code: 'issuer_pending' }, ...items] : items;
  const findings = all.slice(0, LISTED_ITEMS).map((item) => toFinding(item, rotation));
  const listed = findings.map((finding) => {
    const { who, code, tokenFile, address, userAgent } = finding;
    return { who, code, tokenFile, address, userAgent, remedy: toRemedyRow(finding, rotation.secret) };
  });
  const fixes = listFixes(findings, rotation.secret);
  return {
    ...identity,
    type: 'rotation.needs_operator',
    text: `${titleOf(rotation)}, in phase ${rotation.phase}, ${situation}${names}. ${advice}`,
    data: { ...dataOf(rotation), reason, count: all.length, items: listed, ...(fixes.length > 0 && { fixes }) },
  };
}

/**
 * Converts a symptom to a finding that is marked as stuck. A blocker that normally clears with time appears in a notice
 * only after it has lasted far too long, so it needs the remedy for a stuck blocker.
 */
function toFinding({ atMs, untilMs, ...item }: Symptom, { phaseStartedAtMs }: Rotation): Finding {
  return {
    ...item,
    ...(atMs !== undefined && { at: toTime(atMs) }),
    ...(untilMs !== undefined && { until: toTime(untilMs) }),
    stuckSince: toTime(phaseStartedAtMs),
  };
}

function titleOf(rotation: Rotation): string {
  return `The rotation of ${rotation.secret}${isSecondPass(rotation) ? ' back to its original login' : ''}`;
}

function seeStatus({ id }: Rotation): string {
  return `See ${citeCommand('rotation status', id)}.`;
}

type RotationData = Pick<Rotation, 'secret' | 'phase' | 'from' | 'to'> & { readonly rotation: string };

function dataOf({ secret, id, phase, from, to }: Rotation): RotationData {
  return { secret, rotation: id, phase, from, to };
}

/** Returns a notice for each secret version for which a caller was refused in the last hour. */
async function describeRefused({ db, refused, clock }: Deps): Promise<Notice[]> {
  const versions = await db.selectFrom('refused_callers').select(['secret', 'version']).execute();
  return versions.flatMap(({ secret, version }): Notice[] => {
    const all = refused.of(secret, version);
    const recent = all.filter(({ lastMs }) => clock.now() - lastMs < REFUSED_RECENTLY_MS);
    if (recent.length === 0) return [];
    const callers = recent.slice(0, LISTED_ITEMS).map(({ host, address, userAgent, verifier, lastMs }) => {
      return { host, address, userAgent, verifier, at: toTime(lastMs) };
    });
    const who = `${countOf(recent.length, 'caller')} at ${toNames(recent.map(({ address }) => address))}`;
    const what = recent.every(({ isVersionValid }) => isVersionValid) ? 'A login with the user of' : 'The disabled';
    const text = `${what} version ${version} of ${secret} was refused for ${who}. See ${citeCommand('secret show', secret)}.`;
    // The list has a maximum length, so a flood of callers causes a bounded number of events.
    const key = `${secret} ${version} refused ${all.length}`;
    return [{ key, type: 'rotation.caller_refused', text, data: { secret, version, count: recent.length, callers } }];
  });
}

/**
 * Returns a notice for each overdue scheduled rotation, unless one of the `others` will announce the fault that delays
 * it.
 */
async function describeOverdue(hub: Deps, others: readonly Notice[]): Promise<Notice[]> {
  const willBeAnnounced = ({ causes = [] }: Notice): boolean => causes.some(({ afterMs }) => afterMs < Infinity);
  const explained = new Set(others.filter(willBeAnnounced).map(({ data }) => data['secret']));
  const late = (await listRotationRows(hub)).filter(({ secret, overdue, problem }) => {
    const isConsequence = problem === 'rotation_running' || problem?.startsWith('issuer_') === true;
    return overdue && problem !== null && !(isConsequence && explained.has(secret));
  });
  return late.map(({ secret, due, problem }) => ({
    key: `${secret} overdue ${due}`,
    type: 'rotation.needs_operator',
    text: `The scheduled rotation of ${secret} is overdue (${problem}). See \`rollcall rotation calendar\`.`,
    data: { secret, reason: 'overdue', due, problem },
  }));
}

function describeExpiries({ secrets, clock }: Deps): Notice[] {
  return secrets.tokens().flatMap((secret): Notice[] => {
    const declared = secrets.declaration(secret);
    const expires = currentExpiry(declared, secrets.versions(secret));
    const found = evaluateExpiry(secret, { use: declared.use, expires }, clock.now());
    if (found === undefined) return [];
    const { reason, text } = found;
    return [
      { key: `${secret} ${reason} ${expires}`, type: 'secret.expiring', text, data: { secret, reason, expires } },
    ];
  });
}

/** Returns a notice for each replaced value that an operator still has to revoke. */
async function describeOldValues(hub: Deps): Promise<Notice[]> {
  return (await listOldValues(hub, hub.db)).flatMap(([secret, values]) =>
    describeUnrevoked(secret, values).map(
      ({ version, text }): Notice => ({
        key: `${secret} ${version} unrevoked`,
        type: 'rotation.needs_operator',
        text,
        data: { secret, reason: 'unrevoked', version },
      }),
    ),
  );
}

/** Returns a notice for each compromised host whose checklist has items that an operator must handle. */
async function describeCompromises(hub: Deps): Promise<Notice[]> {
  const rows = await awaitOrUnreadable(listOpenCompromises(hub));
  return (rows === 'unreadable' ? [] : rows).flatMap(({ host, reportedAt, items: all }): Notice[] => {
    const open = all.filter(({ state }) => state === 'open');
    if (open.length === 0) return [];
    const items = open.slice(0, LISTED_ITEMS).map(({ id, kind }) => ({ who: id, code: kind }));
    const state = open.some(({ kind }) => kind === 'report') ? 'may be' : 'was';
    const text = `The host ${toNames([host])} ${state} compromised. An operator must still handle ${toNames(open.map(({ id }) => id))}. See ${citeCommand('host compromised', host, '--dry-run')}.`;
    const data = { host, count: open.length, items };
    return [{ key: `${host} compromised ${reportedAt}`, type: 'host.compromised', text, data, mayClear: true }];
  });
}

const issuerSituations = {
  issuer_silent: 'is not reporting',
  issuer_problem: 'is failing',
  unknown_credentials: 'has working credentials that the hub does not know',
} as const;

/** Returns notices about faulty issuers. An issuer is the agent component that creates a secret's credentials. */
async function describeIssuers(hub: Deps): Promise<Notice[]> {
  const notices: Notice[] = [];
  for (const [secret, { host = 'hub', fault, unknownCredentials }] of await listIssuerStates(hub)) {
    // A rotation that waits for the issuer to create the new value already announces the fault as its blocker.
    const isAnnounced = awaitsValue(hub.secrets.rotation(secret));
    if (fault !== null && !isAnnounced) notices.push(describeIssuer(hub, secret, host, fault));
    if (unknownCredentials) notices.push(describeIssuer(hub, secret, host, 'unknown_credentials'));
  }
  return notices;
}

/** Returns the notice for one issuer fault. Omits the issuer's own error text, which could contain markup. */
function describeIssuer(hub: Deps, secret: string, who: string, code: keyof typeof issuerSituations): Notice {
  const healingMs = HEALING_HEARTBEATS * hub.settings.heartbeatMs;
  const identity: Pick<Notice, 'key' | 'causes'> = givesTimeToHeal(hub, secret)
    ? { causes: causesOf({ who, code }, healingMs) }
    : { key: `${secret} ${code}` };
  return {
    ...identity,
    type: 'rotation.needs_operator',
    text: `The issuer of ${secret} ${issuerSituations[code]}: ${toNames([who])}. See ${citeCommand('secret show', secret)}.`,
    data: { secret, reason: 'blocked', count: 1, items: [{ who, code }] },
    mayClear: true,
  };
}

/**
 * Formats names for a chat message: the first five distinct names, and a count of the rest. Hosts choose some of these
 * names, so each is put in a code span with special characters replaced, where it cannot become a link or a mention.
 */
export function toNames(names: readonly string[]): string {
  const distinct = [...new Set(names)];
  const shown = distinct.slice(0, NAMES_IN_TEXT).map((name) => `\`${name.replaceAll(/[^\w .:/()-]|\/\//g, '?')}\``);
  return `${shown.join(', ')}${distinct.length > shown.length ? ` and ${distinct.length - shown.length} more` : ''}`;
}
