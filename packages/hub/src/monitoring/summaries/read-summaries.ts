/**
 * Builds the one-row summary of each secret for lists of secrets: its kind, owner, age, schedule and running rotation,
 * and what needs an operator's attention. It does not predict whether a rotation would succeed; `secret-list.ts` adds
 * that. To keep long lists fast, an idle secret causes no additional query and no pass over the hosts.
 */

import { HEALING_HEARTBEATS } from '@rollcall/core/internal/causes';
import { describeDamaged } from '@rollcall/core/internal/declaring';
import { byUrgency, evaluateAge } from '@rollcall/core/internal/summary';
import type { Rotation } from '@rollcall/core/rotation';
import { parseDuration } from '@rollcall/core/time';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import type { Db } from '../../database/schema.ts';
import type { Readable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches, Using } from '../../hub.ts';
import { type EvaluatedSchedule, listSchedules } from '../../operations/schedule/schedules.ts';
import { listFaults } from '../../secrets/dependents/list-faults.ts';
import { type IssuerRecord, listIssuers } from '../../secrets/issued-login/issuer-record.ts';
import { listVerifications } from '../../secrets/phases/verification.ts';
import { toDeclaration } from '../../secrets/policy/declarations.ts';
import { policyOf } from '../../secrets/policy/policy.ts';
import { listRunning } from '../../secrets/rotation/rotations.ts';
import { decideKind } from '../../secrets/versions/kind-of.ts';
import { listSecretNames, MASTER } from '../../secrets/versions/secrets.ts';
import { describeFaults } from '../webhook/fault-notices.ts';
import { REMINDER_MS } from '../webhook/fill-outbox.ts';
import { listNotices, type Notice } from '../webhook/notices.ts';

const DAMAGED = { text: 'A record of this secret is damaged. See `rollcall doctor`.' };

/**
 * Returns the summaries of all secrets, most urgent first. The `readiness` of an idle secret that can be rotated is
 * `unplanned`. A secret with damaged rows is included, with a note in `needs`.
 */
export async function readSummaries(hub: Using<'evidence' | 'replicas'>): Promise<SecretSummary[]> {
  const issuers = new Map(await listIssuers(hub.db, hub.vault));
  const schedules = new Map(await listSchedules(hub, 'rotation'));
  // Read the running rotations from the database, because the cache is not updated when one is paused.
  const runs = await listRunning(hub.db, hub.vault);
  const generated = await listGenerated(hub.db);
  const verifications = await listVerifications(hub);
  const needs = await listNeeds(hub);
  const summaries = (await listSecretNames(hub.db)).map((name): SecretSummary => {
    const { owner = null, isUnreadable } = policyOf(hub, name);
    const isDamaged = runs.get(name) === 'unreadable' || hub.secrets.unreadable().includes(name);
    const running = showRunning(runs.get(name));
    const texts = (needs.get(name) ?? []).map(({ text }) => ({ text }));
    const verification = verifications.get(name);
    return {
      name,
      kind: showKind(hub, name, issuers.get(name)),
      ...showIssuer(issuers.get(name)),
      owner,
      ...showTimes(hub, name, schedules.get(name), generated.has(name)),
      running,
      ...(verification && { verification }),
      readiness: running === null ? 'unplanned' : 'running',
      plannedAt: null,
      needs: isDamaged || isUnreadable ? [DAMAGED, ...texts] : texts,
      ...showDeclared(hub, name, texts),
      ...(isDamaged && { kind: null, age: null, running: null, readiness: 'unknown' }),
    };
  });
  return summaries.sort(byUrgency);
}

function showDeclared({ secrets }: Caches, name: string, needs: SecretSummary['needs']): Partial<SecretSummary> {
  const declared = secrets.declaration(name);
  if (declared.isUnreadable) return { kind: null, needs: [{ text: describeDamaged(name) }, ...needs] };
  return {
    ...toDeclaration(declared, secrets.versions(name)),
    ...(declared.use === 'fixed' && { readiness: 'fixed' }),
  };
}

function showKind(
  { secrets }: Caches,
  name: string,
  issuer: Readable<IssuerRecord> | undefined,
): SecretSummary['kind'] {
  if (name === MASTER) return 'master_key';
  return issuer === 'unreadable' ? null : decideKind(issuer, secrets.versions(name), secrets.declaration(name)).name;
}

function showIssuer(record: Readable<IssuerRecord> | undefined): Pick<SecretSummary, 'issuer'> {
  return record === 'unreadable' || record?.evidence === undefined ? {} : { issuer: record.evidence.kind };
}

function showRunning(rotation: Readable<Rotation> | undefined): SecretSummary['running'] {
  if (rotation === undefined || rotation === 'unreadable') return null;
  const { id, phase, reason, pausedBecause } = rotation;
  return { id, phase, reason, isPaused: pausedBecause !== null };
}

/**
 * Returns the secret's age and schedule. If `isExact` is false, the value was imported, and may be older than its age
 * says.
 */
function showTimes(
  { secrets, clock }: Caches,
  name: string,
  found: Readable<EvaluatedSchedule> | undefined,
  isExact: boolean,
): Pick<SecretSummary, 'age' | 'overdue' | 'schedule'> {
  const evaluated = found === 'unreadable' ? undefined : found;
  const every = evaluated?.schedule.every ?? null;
  const isRunLate = found === 'unreadable' || evaluated?.isOverdue === true;
  const periodMs = every === null ? undefined : parseDuration(every);
  const versions = secrets.versions(name);
  const version = versions.find(({ state }) => state === 'current')?.version;
  const age = evaluateAge({ versions, rotation: secrets.rotation(name), periodMs, isRunLate }, clock.now());
  return {
    age: age === undefined || version === undefined ? null : { version, since: toTime(age.sinceMs), isExact },
    overdue: age?.isOverdue ?? isRunLate,
    schedule: found === undefined ? null : { every, due: evaluated === undefined ? null : toTime(evaluated.startMs) },
  };
}

/**
 * Returns the secrets whose current value was new when the hub stored it, so that its age is exact. For a first
 * version, only the audit log says whether it was created or imported.
 */
async function listGenerated(db: Db): Promise<ReadonlySet<string>> {
  const current = db.selectFrom('secret_versions as v').select('v.secret').where('v.state', '=', 'current');
  const rotated = await current
    .innerJoin('rotations as r', (on) => on.onRef('r.secret', '=', 'v.secret').onRef('r.to_version', '=', 'v.version'))
    .where('r.phase', '!=', 'rolled_back')
    .execute();
  const origins = await db
    .selectFrom('audit')
    .select(['target', 'action'])
    .where('target', 'in', current.where('v.version', '=', 1))
    .where('action', 'in', ['secret.created', 'secret.imported'])
    .orderBy('seq')
    .execute();
  // The name of a deleted secret can be used again, so the last record counts.
  const last = new Map(origins.map(({ target, action }) => [target, action]));
  const created = [...last.keys()].filter((name) => last.get(name) === 'secret.created');
  return new Set([...rotated.map(({ secret }) => secret), ...created]);
}

type Deps = Using<'evidence' | 'replicas'>;

/**
 * Returns what needs an operator, by secret. These are the same notices that the webhook sends, but without the delay
 * that the webhook allows for a fault to resolve itself.
 */
async function listNeeds(hub: Deps): Promise<ReadonlyMap<string, readonly Notice[]>> {
  const notices = (await listNotices(hub, Math.floor(hub.clock.now()) - REMINDER_MS)).filter((one) =>
    needsOperator(hub, one),
  );
  const needs = Map.groupBy(notices, secretOf);
  const faults = (await listFaults(hub, hub.db)).map((row) => ({ ...row, lastedMs: Infinity }));
  // One call describes a limited number of faults, and those of one secret must not hide those of another.
  for (const [secret, rows] of Map.groupBy(faults, (row) => row.secret)) {
    const others = needs.get(secret) ?? [];
    needs.set(secret, [...others, ...describeFaults(rows, others, () => false)]);
  }
  return needs;
}

/**
 * Returns whether a notice needs an operator now. A cause whose delay (`afterMs`) exceeds the time allowed for faults
 * to resolve is a step that is only slow. It counts once the rotation's phase has lasted that long.
 */
function needsOperator({ clock, secrets, settings }: Deps, notice: Notice): boolean {
  if (notice.key !== undefined) return notice.type !== 'rotation.ended';
  const phaseMs = clock.now() - (secrets.rotation(secretOf(notice))?.phaseStartedAtMs ?? clock.now());
  const lastedMs = Math.max(phaseMs, HEALING_HEARTBEATS * settings.heartbeatMs);
  return notice.causes?.some(({ afterMs }) => afterMs <= lastedMs) === true;
}

function secretOf({ data: { secret } }: Notice): string {
  return typeof secret === 'string' ? secret : '';
}
