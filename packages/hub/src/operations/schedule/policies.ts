/**
 * Reads and changes the policy of a secret: the settings that say when and how the secret rotates. A policy is stored
 * in two records. The rotation schedule contains `every`, `schedule`, `auto` and `batch`, and the policy record
 * contains the other fields.
 */
import { RollcallError } from '@rollcall/core/errors';
import { allowsCutover } from '@rollcall/core/internal/cutover';
import {
  changedFields,
  findPolicyProblems,
  isScheduled,
  mergePolicy,
  normalizePolicy,
  type PolicyField,
  type PolicyProblem,
  policyFields,
} from '@rollcall/core/internal/policy';
import { findProfileNamed } from '@rollcall/core/internal/secret-kinds';
import type { PolicyAnswer, PolicyBody, SecretPolicy } from '@rollcall/protocol/internal/policy';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordChange } from '../../database/changes.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { readCredentialKind } from '../../secrets/kinds/read-kind.ts';
import { policyRecord, quietWindowOf } from '../../secrets/policy/policy.ts';
import { MASTER, readSecret } from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { findRotationRow } from './calendar.ts';
import { findNextMatchMs } from './cron.ts';
import { scheduleRecords, storeRotationSchedule } from './schedules.ts';

/**
 * Validates a policy, including its cron expression, and returns the problems. The list is empty for a valid policy.
 */
export function listPolicyProblems(secret: string, policy: SecretPolicy, nowMs: number): PolicyProblem[] {
  const problems = findPolicyProblems(secret, policy);
  if (policy.schedule === undefined || findNextMatchMs(policy.schedule, nowMs) !== undefined) return problems;
  const text =
    'The schedule must be a cron expression that has five fields and matches at least one date, such as "0 9 * * 1".';
  return [...problems, { field: 'schedule', text }];
}

/**
 * Returns the stored policy, without the fields that have their default. Throws `store_unreadable` if it is damaged.
 */
export async function readPolicy({ vault }: Pick<Basics, 'vault'>, db: Db, secret: string): Promise<SecretPolicy> {
  const stored = await policyRecord.find(db, vault, secret);
  const plan = await scheduleRecords.rotation.find(db, vault, secret);
  return normalizePolicy({ ...stored, ...plan?.terms, every: plan?.every, schedule: plan?.cron });
}

/**
 * Replaces the whole policy, even a damaged one, and audits the changed fields. Returns whether anything changed.
 * Throws `secret_unknown` or `policy_invalid`. The caller must refresh the caches after the commit.
 */
export async function writePolicy(
  hub: Basics,
  tx: Tx,
  secret: string,
  wanted: SecretPolicy,
  actor: Actor,
): Promise<boolean> {
  await readSecret(hub, tx, secret);
  const policy = normalizePolicy(wanted);
  const problems = listPolicyProblems(secret, policy, hub.clock.now());
  if (problems.length > 0)
    throw new RollcallError('policy_invalid', { hint: problems.map(({ text }) => text).join(' ') });
  const before = await awaitOrUnreadable(readPolicy(hub, tx, secret));
  const changed = before === 'unreadable' ? policyFields : changedFields(before, policy);
  if (changed.length === 0) return false;
  if (changed.includes('switch') && policy.switch !== undefined) await assertAllowsCutover(hub, tx, secret);
  const touches = (...fields: PolicyField[]): boolean => fields.some((field) => changed.includes(field));

  const { every: _every, schedule: _schedule, auto: _auto, batch: _batch, ...own } = policy;
  await policyRecord.write(tx, hub.vault, secret, own);
  if (!isScheduled(policy)) await scheduleRecords.rotation.delete(tx, secret);
  else if (touches('every', 'schedule', 'timeZone', 'auto', 'batch')) {
    const keepsTimes = !touches('every', 'schedule') && (policy.every !== undefined || !touches('timeZone'));
    await storeRotationSchedule(hub, tx, secret, policy, { keepsTimes, keepsRun: before !== 'unreadable' });
  }
  await recordChange(tx);
  const after: SecretPolicy = { unattended: false, ...policy };
  const details = Object.fromEntries(changed.map((field) => [field, after[field] ?? null]));
  await auditChange(hub, tx, actor, 'secret.policy_changed', secret, details);
  return true;
}

/**
 * Throws `policy_invalid` unless this kind of secret allows a cutover, in which all hosts switch at the same moment.
 */
async function assertAllowsCutover(hub: Basics, tx: Tx, secret: string): Promise<void> {
  const profile = findProfileNamed(await readCredentialKind(hub, tx, secret));
  if (profile !== undefined && allowsCutover(profile)) return;
  const hint = profile?.isCheckedElsewhere
    ? 'A login with an issuer needs no cutover, because both versions work during its rotation.'
    : `A cutover needs a secret that programs send or share with their peers. If that is the case, run \`rollcall secret declare ${secret} --use sent\` first.`;
  throw new RollcallError('policy_invalid', { hint });
}

/**
 * Sets and unsets individual fields of a policy, and wakes the rotation job. Throws like `writePolicy`. If the stored
 * policy is damaged, throws `store_unreadable` unless the request unsets every field.
 */
export async function changePolicy(hub: Caches, secret: string, body: PolicyBody, actor: Actor): Promise<void> {
  const { set = {}, unset = [] } = body;
  await commitChange(hub, async (tx) => {
    const before = policyFields.every((field) => unset.includes(field)) ? {} : await readOrAdvise(hub, tx, secret);
    await writePolicy(hub, tx, secret, mergePolicy(before, set, unset), actor);
  });
  hub.nudgeRotation();
}

/**
 * Returns a secret's policy, its quiet window and its next scheduled run. Throws `secret_unknown` or
 * `store_unreadable`.
 */
export async function showPolicy(hub: Using<'evidence' | 'replicas'>, secret: string): Promise<PolicyAnswer> {
  await readSecret(hub, hub.db, secret);
  await hub.secrets.catchUp();
  const next = await findRotationRow(hub, secret);
  return {
    secret,
    policy: await readOrAdvise(hub, hub.db, secret),
    ...(secret !== MASTER && { quietWindowMs: quietWindowOf(hub, secret) }),
    ...(next && { next }),
  };
}

/** Like `readPolicy`, but the error for a damaged policy tells the operator how to replace it. */
async function readOrAdvise(hub: Basics, db: Db, secret: string): Promise<SecretPolicy> {
  const policy = await awaitOrUnreadable(readPolicy(hub, db, secret));
  if (policy !== 'unreadable') return policy;
  const hint = `Replace the whole policy: run this command with every option that the policy should have: \`rollcall secret policy ${secret} --unset all\`.`;
  throw new RollcallError('store_unreadable', { table: 'meta', row: `policy ${secret}`, hint });
}
