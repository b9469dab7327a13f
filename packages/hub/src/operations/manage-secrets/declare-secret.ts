/**
 * Implements `secret declare`, which stores a secret's declaration: its use (sent to authenticate, signing, encryption
 * or a fixed value), the format of its values, how programs read a list of keys, and when it expires. The declaration
 * determines how the secret is rotated, and whether the hub keeps its old versions.
 */

import { RollcallError } from '@rollcall/core/errors';
import { type CredentialKind, whyUnsupported } from '@rollcall/core/internal/capabilities';
import {
  assertDeclaration,
  assertValueFits,
  canKeepFormat,
  chooseFormat,
  type Declaration,
  declarationKeys,
  findLikelyUse,
  isOwnToken,
  mergeDeclaration,
  pickDeclaration,
} from '@rollcall/core/internal/declaring';
import { chooseProfile } from '@rollcall/core/internal/secret-kinds';
import type { CreateSecretBody, SecretRow } from '@rollcall/protocol';
import type { DeclareBody } from '@rollcall/protocol/internal/declaration';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics, Using } from '../../hub.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { assertMayExpire, listReplicasOf } from '../../secrets/issued-login/check-start.ts';
import { findIssuer } from '../../secrets/issued-login/issuer-record.ts';
import {
  damagedDeclaration,
  findNewest,
  readDeclaration,
  type StoredDeclaration,
  toDeclaration,
  UNDECLARED,
  writeDeclaration,
} from '../../secrets/policy/declarations.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { decideKind } from '../../secrets/versions/kind-of.ts';
import { listVersions, MASTER, readSecret, type VersionRecord } from '../../secrets/versions/secrets.ts';
import { textOf } from '../../secrets/versions/value-text.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { confirmRevoked } from './confirm-revoked.ts';
import { propagate } from './disabled-versions.ts';
import { showSecret } from './show-secret.ts';

/**
 * Stores the declaration, and returns the secret's description. `body.revoked` also confirms that an operator has
 * revoked an old value in the system that issued it. Throws the errors of `storeDeclaration`.
 */
export async function declareSecret(
  hub: Using<'evidence'>,
  secret: string,
  body: DeclareBody,
  actor: Actor,
): Promise<SecretRow> {
  await commitChange(hub, async (tx) => {
    await storeDeclaration(hub, tx, secret, body, actor);
    if (body.revoked !== undefined) await confirmRevoked(hub, tx, secret, body.revoked, actor);
  });
  hub.nudgeRotation();
  return showSecret(hub, hub.db, secret);
}

/**
 * Merges `body` into the secret's declaration, and updates the hosts if the use or the key list changes. A damaged
 * declaration is replaced, but only if `body` specifies a use.
 *
 * Throws `rotation_running` for a change that is unsafe during a rotation, `hosts_ahead` after a restore,
 * `declaration_unconfirmed` if kept versions would be destroyed, or an error of `verifyDeclaration`.
 */
export async function storeDeclaration(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  body: DeclareBody,
  actor: Actor,
): Promise<void> {
  await readSecret(hub, tx, secret);
  const found = await awaitOrUnreadable(readDeclaration(tx, hub.vault, secret));
  const isDamaged = found === 'unreadable';
  if (isDamaged && body.use === undefined) throw damagedDeclaration(secret);
  const stored = isDamaged ? UNDECLARED : found;
  const versions = await listVersions(tx, hub.vault, secret);
  const before = toDeclaration(stored, versions);
  const after = mergeDeclaration(before, body);
  if (declarationKeys.every((key) => before[key] === after[key])) return;

  const record = await verifyDeclaration(hub, tx, secret, { stored, after, versions });
  const changesUse = (before.use ?? 'sent') !== (after.use ?? 'sent');
  const changesList = before.list !== after.list;
  const needsFinishedRotation = isDamaged
    ? after.use === 'fixed'
    : changesUse || (changesList && before.list !== undefined);
  if (needsFinishedRotation) await assertNotRotating(hub, tx, secret);
  const concernsHosts = isDamaged || changesUse || changesList;
  if (concernsHosts) await assertHostsKnown(hub, tx, secret);
  const keptVersions = isDamaged || chooseProfile(before).keepsVersions;
  if (keptVersions && !chooseProfile(after).keepsVersions) assertConfirmed(secret, versions, body);

  await writeDeclaration(tx, hub.vault, secret, record);
  await auditChange(hub, tx, actor, 'secret.declaration_changed', secret, { ...after });
  if (concernsHosts) await propagate(hub, tx, secret, { always: true });
}

/**
 * Stores and returns the declaration of a secret that this transaction creates. An imported value that looks like a key
 * gets the format `keep`, so that later versions have the same format. Throws `declaration_invalid` if a generated
 * value is given an expiry, or an error of `verifyDeclaration`.
 */
export async function declareNewSecret(
  hub: Basics,
  tx: Tx,
  first: VersionRecord,
  body: Omit<CreateSecretBody, 'name'>,
): Promise<Declaration> {
  const { secret } = first;
  const after = mergeDeclaration({}, body);
  const value = textOf(first) ?? '';
  const isImported = body.value !== undefined;
  if (!isImported && after.expires !== undefined) {
    const hint = 'Import the vendor’s key with `rollcall secret import`, or remove the date.';
    throw new RollcallError('declaration_invalid', {
      field: 'expires',
      reason: 'a generated value has no expiry date',
      hint,
    });
  }
  const stored = isImported || isOwnToken(value) ? UNDECLARED : { generated: [first.version] };
  const record =
    Object.keys(after).length > 0
      ? await verifyDeclaration(hub, tx, secret, { stored, after, versions: [first] })
      : undefined;
  const isPlain =
    secret !== MASTER && body.format === undefined && decideKind(undefined, [first], record).name === 'shared_token';
  const keepsFormat =
    isImported && isPlain && findLikelyUse(secret, body.variable, value) !== undefined && canKeepFormat(value);
  const whole = keepsFormat ? { ...record, format: 'keep' } : record;
  if (whole !== undefined) await writeDeclaration(tx, hub.vault, secret, whole);
  return pickDeclaration({ ...after, ...whole });
}

/**
 * Prepares a secret for an issuer, the agent component that creates its values. Removes the declared format, because
 * the issuer chooses it. Throws `declaration_unsupported` unless the secret's use is `sent`.
 */
export async function declareIssued({ vault }: Basics, tx: Tx, secret: string): Promise<void> {
  const { format, ...rest } = await readDeclaration(tx, vault, secret);
  if ((rest.use ?? 'sent') !== 'sent') {
    const hint = `Only a secret that programs send to authenticate can have an issuer. If programs use this secret that way, run \`rollcall secret declare ${secret} --use sent\`.`;
    throw new RollcallError('declaration_unsupported', { secret, hint });
  }
  if (format !== undefined) await writeDeclaration(tx, vault, secret, rest);
}

interface Change {
  readonly stored: StoredDeclaration;
  readonly after: Declaration;
  readonly versions: readonly VersionRecord[];
}

/**
 * Validates the new declaration against the secret and its versions, and returns the record to store. Throws
 * `declaration_unsupported`, `declaration_invalid`, `declaration_scheduled` or `replicas_too_old`.
 */
async function verifyDeclaration(
  hub: Basics,
  db: Db,
  secret: string,
  { stored, after, versions }: Change,
): Promise<StoredDeclaration> {
  const { expires, ...fields } = after;
  const issuer = await findIssuer(hub, db, secret);
  // Find out who creates the secret's values, which does not depend on the declaration.
  const { source } = decideKind(issuer, versions);
  const needsHubCreatedValues = (after.use ?? 'sent') !== 'sent' || after.format !== undefined;
  if (secret === MASTER || (source !== 'hub' && needsHubCreatedValues))
    throw new RollcallError('declaration_unsupported', { secret });
  if (expires !== undefined) assertMayExpire(secret, issuer);
  assertDeclaration(after);
  for (const version of versions) assertValueFits(after, textOf(version) ?? '');
  const newest = findNewest(versions);
  chooseFormat(after, newest && textOf(newest));
  const expiries = expires === undefined ? undefined : { ...stored.expiries, [newest?.version ?? 0]: expires };
  const record = { ...fields, expiries, generated: stored.generated };
  await assertSchedulesFit(db, secret, decideKind(issuer, versions, record).name);
  // An older replica ignores declarations: it would rotate a key like a token, and destroy its versions.
  const replicas = await listReplicasOf(db, /^0\.[0-4]\./);
  if (replicas.length > 0) throw new RollcallError('replicas_too_old', { replicas });
  return record;
}

const schedules = [
  { capability: 'schedule', record: keyedRecord('rotation_schedule'), only: '' },
  { capability: 'rehearse', record: keyedRecord('schedule'), only: ' --only rehearsals' },
] as const;

/** Throws `declaration_scheduled` if the secret has a schedule that a secret of this kind cannot run. */
async function assertSchedulesFit(db: Db, secret: string, kind: CredentialKind): Promise<void> {
  for (const { capability, record, only } of schedules) {
    if (whyUnsupported(kind, capability) === undefined || !(await record.listIds(db)).includes(secret)) continue;
    const hint = `Remove the schedule first: \`rollcall rotation unschedule ${secret}${only}\`.`;
    throw new RollcallError('declaration_scheduled', { secret, hint });
  }
}

/**
 * Throws if a host may have a newer version than the hub, even if the hub has not noticed that it was restored. A new
 * assignment would take the newer key away from that host.
 */
async function assertHostsKnown(hub: Using<'evidence'>, db: Db, secret: string): Promise<void> {
  await assertMayChange(hub, db, secret);
  const hosts = (await listHostsAhead(hub)).get(secret);
  if (hosts !== undefined) throw new RollcallError('hosts_ahead', { hosts });
}

async function assertNotRotating({ vault }: Basics, db: Db, secret: string): Promise<void> {
  if ((await findRunning(db, vault, secret)) === undefined) return;
  const hint = `While the rotation is running, you can only change the lifetime, format and expiry, or add a key list if the secret has none. Finish the rotation, or run \`rollcall rotation rollback ${secret} --reason TEXT\`.`;
  throw new RollcallError('rotation_running', { hosts: [], hint });
}

/** Throws `declaration_unconfirmed` if the secret has old versions, unless the operator accepts their destruction. */
function assertConfirmed(secret: string, all: readonly VersionRecord[], body: DeclareBody): void {
  const versions = all
    .filter(({ state }) => state !== 'current' && state !== 'destroyed')
    .map(({ version }) => String(version));
  if (versions.length > 0 && body.destroysOldVersions !== true)
    throw new RollcallError('declaration_unconfirmed', { secret, versions });
}
