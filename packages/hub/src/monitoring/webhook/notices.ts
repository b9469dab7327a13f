/** What people should know about rotations now. It is read from the stored state, so a crash loses no event. */

import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import { type Cause, causesOf, findHoldups, HEALING_HEARTBEATS, type Symptom } from '@rollcall/core/internal/causes';
import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import { isWayBack, wayBackIdOf } from '@rollcall/core/internal/legs';
import { type Attention, findAttention, isRehearsal, isRunning } from '@rollcall/core/rotation';
import { countOf } from '@rollcall/core/wording';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { listOpenCompromises } from '../../operations/contain/show-compromises.ts';
import { kindOf } from '../../operations/rotate/kind-of.ts';
import { readRecent } from '../../operations/rotate/read-recent.ts';
import { listRotationRows } from '../../operations/schedule/calendar.ts';
import { findIssuer } from '../../secrets/issuers/issuer-record.ts';
import { readCutOff } from '../../secrets/phases/enter-phase.ts';
import { policyOf, quietWindowOf } from '../../secrets/policy/policy.ts';
import type { ObservedRotation } from '../../secrets/rotation/kind.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { listIssuerStates } from '../health/issuer-states.ts';
import { nameSymptoms } from './name-symptoms.ts';

export interface Notice {
  /** The same as long as the situation lasts. */
  readonly key?: string;
  /** For an unattended secret. Notices that share a cause become one event. */
  readonly causes?: readonly Cause[];
  readonly type:
    | 'rotation.needs_operator'
    | 'rotation.ended'
    | 'rotation.caller_refused'
    | 'dependent.unhealthy'
    | 'host.compromised'
    | 'webhook.test';
  readonly text: string;
  readonly data: Readonly<Record<string, unknown>>;
  /** The situation may clear by itself, such as a probe that fails during a restart. */
  readonly mayClear?: boolean;
  /** All that a rotation waits for, also beyond the items in `data`. */
  readonly waitsFor?: readonly string[];
}

type Deps = Using<'evidence' | 'replicas'>;

export const LISTED_ITEMS = 20;
const NAMES_IN_TEXT = 5;
/** A caller that has not been refused for this long needs no reminder. */
const REFUSED_RECENTLY_MS = 3_600_000;

const situations: Readonly<Record<Attention['reason'], string>> = {
  paused: 'has paused itself',
  blocked: 'is blocked',
  unverified: 'needs a decision about unverified items',
  ready: 'waits for an operator to advance it',
};

/** Leaves out what ended before `sinceMs`. */
export async function listNotices(hub: Deps, sinceMs: number): Promise<Notice[]> {
  const rows = await hub.db
    .selectFrom('rotations')
    .select('id')
    .where((e) => e.or([e('phase', 'not in', ['done', 'rolled_back']), e('phase_since', '>=', sinceMs)]))
    .orderBy('phase_since')
    .execute();
  const notices: Notice[] = [];
  const ids = new Set(rows.map(({ id }) => id));
  for (const id of ids) {
    // The hub's checks report damaged rows.
    const found = await awaitOrUnreadable(describeRotation(hub, id, ids.has(wayBackIdOf(id))));
    if (found !== 'unreadable') notices.push(...found);
  }
  const issuers = await describeIssuers(hub);
  return [
    ...notices,
    ...(await describeRefused(hub)),
    ...(await describeOverdue(hub, [...notices, ...issuers])),
    ...issuers,
    ...(await describeCompromises(hub)),
  ];
}

async function describeRotation(hub: Deps, id: string, hasWayBack: boolean): Promise<Notice[]> {
  const rotation = await findRotation(hub.db, hub.vault, id);
  if (rotation === undefined || isRehearsal(rotation)) return [];
  const { secret, phase, from, to } = rotation;
  const data = { secret, rotation: id, phase, from, to };
  const title = `The rotation of ${secret}${isWayBack(rotation) ? ' back to its original login' : ''}`;
  const next = `See \`rollcall rotation status ${id}\`.`;
  const notices: Notice[] = [];
  const hosts = await readCutOff(hub, hub.db, rotation);
  if (hosts.length > 0) {
    notices.push({
      key: `${id} cut_off`,
      type: 'rotation.caller_refused',
      text: `${title} reached its deadline and cut off ${toNames(hosts)}. ${next}`,
      data: {
        ...data,
        version: from,
        count: hosts.length,
        callers: hosts.slice(0, LISTED_ITEMS).map((host) => ({ host })),
      },
    });
  }
  // After a leak, people wait for the end of the first leg.
  if (hasWayBack && rotation.reason !== 'leak') return notices;
  if (!isRunning(rotation)) {
    const text = phase === 'done' ? `${title} is done.` : `${title} was rolled back.`;
    return [...notices, { key: `${id} ended`, type: 'rotation.ended', text, data }];
  }
  const issuer = await awaitOrUnreadable(findIssuer(hub, hub.db, secret));
  const issuerHost = issuer === 'unreadable' ? undefined : issuer?.host;
  const needs = await readRecent(hub, rotation, {
    name: 'needs',
    kind: kindOf(secret),
    summarize: (view) => listNeeds(hub, view, issuerHost).filter((need) => !isOnlyFailedRestart(hub, secret, need)),
  });
  for (const { reason, items, situation = situations[reason], ...identity } of needs) {
    const names = items.length === 0 ? '' : `: ${toNames(nameSymptoms(items))}`;
    // Receivers recognize a missing value by this first item, whatever the cause.
    const lacksValue = issuerHost !== undefined && awaitsValue(rotation);
    const all: readonly Symptom[] = lacksValue ? [{ who: issuerHost, code: 'issuer_pending' }, ...items] : items;
    const listed = all
      .slice(0, LISTED_ITEMS)
      .map(({ who, code, tokenFile, address, userAgent }) => ({ who, code, tokenFile, address, userAgent }));
    notices.push({
      ...identity,
      type: 'rotation.needs_operator',
      text: `${title}, in phase ${phase}, ${situation}${names}. ${[next, describeEarlierDeadline(rotation) ?? []].flat().join(' ')}`,
      data: { ...data, reason, count: all.length, items: listed },
    });
  }
  return notices;
}

interface Need extends Pick<Notice, 'key' | 'causes' | 'mayClear' | 'waitsFor'> {
  readonly reason: Attention['reason'];
  readonly items: readonly Symptom[];
  readonly situation?: string;
}

/** A failed restart has its own notice, however many rotations it blocks. */
function isOnlyFailedRestart(hub: Deps, secret: string, { reason, items }: Need): boolean {
  return reason === 'blocked' && items.every((item) => hub.restartTurns.hasFailedAt(secret, item));
}

function listNeeds(hub: Deps, view: ObservedRotation, issuerHost: string | undefined): Need[] {
  const { id, secret, phase, pausedBecause } = view.rotation;
  const attention = findAttention(view, kindOf(secret).continuesAutomatically(view));
  if (canWait(hub, secret) && pausedBecause === null && attention?.reason !== 'ready') {
    const times = {
      nowMs: hub.clock.now(),
      heartbeatMs: hub.settings.heartbeatMs,
      quietWindowMs: quietWindowOf(hub, secret),
    };
    return findHoldups(view, { ...times, issuerHost, needsDecision: attention?.reason === 'unverified' });
  }
  if (attention === null) return [];
  const { reason, items } = attention;
  const need = { reason, items, waitsFor: items.map(({ who }) => who) };
  if (pausedBecause === null || !('refusedBy' in pausedBecause))
    return [{ ...need, key: `${id} ${phase} ${reason}`, mayClear: reason !== 'ready' }];
  // Requests may have been refused, so this does not wait.
  const situation = 'has returned its hosts to the old version, and continues when the new one is accepted by';
  return [
    {
      ...need,
      situation,
      key: `${id} returned ${pausedBecause.refusedBy?.split('/').at(-1)}`,
      causes: items.flatMap((item) => causesOf(item, Infinity)),
    },
  ];
}

/** Whether faults get time to heal. Otherwise a person waits for the rotation, or a deadline is coming. */
function canWait(hub: Deps, secret: string): boolean {
  const run = hub.secrets.rotation(secret);
  const isUrgent = run !== undefined && isRunning(run) && (run.reason === 'leak' || run.terms.deadlineMs !== null);
  return policyOf(hub, secret).unattended === true && !isUrgent;
}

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
    const text = `${what} version ${version} of ${secret} was refused for ${who}. See \`rollcall secret show ${secret}\`.`;
    // The list has a maximum length, so a flood of callers causes a bounded number of events.
    const key = `${secret} ${version} refused ${all.length}`;
    return [{ key, type: 'rotation.caller_refused', text, data: { secret, version, count: recent.length, callers } }];
  });
}

/** Leaves out a delay that only follows from a fault in `others`. */
async function describeOverdue(hub: Deps, others: readonly Notice[]): Promise<Notice[]> {
  const explained = new Set(
    others.filter(({ causes }) => causes?.some(({ afterMs }) => afterMs < Infinity)).map(({ data }) => data['secret']),
  );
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

async function describeCompromises(hub: Deps): Promise<Notice[]> {
  const rows = await awaitOrUnreadable(listOpenCompromises(hub));
  return (rows === 'unreadable' ? [] : rows).flatMap(({ host, reportedAt, items: all }): Notice[] => {
    const open = all.filter(({ state }) => state === 'open');
    if (open.length === 0) return [];
    const items = open.slice(0, LISTED_ITEMS).map(({ id, kind }) => ({ who: id, code: kind }));
    const state = open.some(({ kind }) => kind === 'report') ? 'may be' : 'was';
    const text = `The host ${toNames([host])} ${state} compromised. A person must still handle ${toNames(open.map(({ id }) => id))}. See \`rollcall host compromised ${host} --dry-run\`.`;
    return [
      {
        key: `${host} compromised ${reportedAt}`,
        type: 'host.compromised',
        text,
        data: { host, count: open.length, items },
        mayClear: true,
      },
    ];
  });
}

const issuerSituations = {
  issuer_silent: 'does not report',
  issuer_problem: 'fails',
  unknown_credentials: 'has working credentials that the hub does not know',
} as const;

/** Leaves out the issuer's own words, which could contain markup. */
async function describeIssuers(hub: Deps): Promise<Notice[]> {
  return [...(await listIssuerStates(hub))].flatMap(([secret, { host: who = 'hub', fault, unknownCredentials }]) => {
    // A rotation that waits for its value already announces the fault as its blocker.
    const isAnnounced = awaitsValue(hub.secrets.rotation(secret));
    const codes = [isAnnounced ? null : fault, unknownCredentials ? ('unknown_credentials' as const) : null];
    const identify = (code: string): Pick<Notice, 'key' | 'causes'> =>
      canWait(hub, secret)
        ? { causes: causesOf({ who, code }, HEALING_HEARTBEATS * hub.settings.heartbeatMs) }
        : { key: `${secret} ${code}` };
    return codes
      .filter((code) => code !== null)
      .map(
        (code): Notice => ({
          ...identify(code),
          type: 'rotation.needs_operator',
          text: `The issuer of ${secret} ${issuerSituations[code]}: ${toNames([who])}. See \`rollcall secret show ${secret}\`.`,
          data: { secret, reason: 'blocked', count: 1, items: [{ who, code }] },
          mayClear: true,
        }),
      );
  });
}

/** Hosts choose some of these names. A code span without special characters cannot become a link or a mention. */
export function toNames(names: readonly string[]): string {
  const distinct = [...new Set(names)];
  const shown = distinct.slice(0, NAMES_IN_TEXT).map((name) => `\`${name.replaceAll(/[^\w .:/()-]|\/\//g, '?')}\``);
  return `${shown.join(', ')}${distinct.length > shown.length ? ` and ${distinct.length - shown.length} more` : ''}`;
}
