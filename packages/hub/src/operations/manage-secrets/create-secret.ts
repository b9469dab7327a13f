/**
 * Creates or imports secrets, and changes who uses them. A secret is either the master key, from which the hub derives
 * each host's own token, or a shared token, which several hosts use. The participants of a shared token are the hosts,
 * pools and callers without an agent that it is assigned to.
 */

import { decodeBase64url, decodeUtf8, encodeHex, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { generateNext, mergeDeclaration } from '@rollcall/core/internal/declaring';
import { assertMasterVersion, type MasterScheme, parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { refusalAt } from '@rollcall/core/pins';
import { AUTHORITY, assertNoRestoreGap, type RestoreGap } from '@rollcall/core/rotation';
import { createTokenVerifier } from '@rollcall/core/verify';
import type { CreateSecretBody, ParticipantsBody, SecretRow } from '@rollcall/protocol';
import { releaseName } from '../../access/operators/limits.ts';
import { type Actor, appendAudit, auditChange } from '../../audit/audit.ts';
import { findRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { writeMeta } from '../../database/meta.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics, Using } from '../../hub.ts';
import { wouldMisread } from '../../legacy/old-readers.ts';
import { newSetupRecord } from '../../legacy/old-setups.ts';
import { assertTokenLimit } from '../../secrets/assignments/host-capacity.ts';
import { issueAssignments, withdrawToken } from '../../secrets/assignments/issue-assignments.ts';
import {
  addMembers,
  readMembership,
  removeParticipant,
  toStoredParticipant,
} from '../../secrets/assignments/participants.ts';
import { findRunning, includeAgain } from '../../secrets/rotation/rotations.ts';
import {
  createVersion,
  findSecret,
  findSecretByDigest,
  MASTER,
  readSecret,
  writeSecret,
  writeVersion,
} from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { declareNewSecret } from './declare-secret.ts';
import { replaceImport } from './replace-import.ts';
import { showSecret } from './show-secret.ts';

/**
 * Creates a secret, or imports it if `body.value` is set, and returns its description. With `body.replace`, it replaces
 * an earlier import. `alsoWrite` runs in the same transaction. Throws `secret_exists`, or an error of
 * `parseNewSecretName` or `storeSecret`.
 */
export async function createSecret(
  hub: Using<'evidence'>,
  body: CreateSecretBody,
  actor: Actor,
  alsoWrite?: (tx: Tx) => Promise<void>,
): Promise<SecretRow> {
  const name = parseNewSecretName(body.name);
  const store = async (tx: Tx): Promise<void> => {
    if ((await findSecret(tx, hub.vault, name)) !== undefined)
      throw new RollcallError('secret_exists', { secret: name });
    await storeSecret(hub, tx, name, body, actor);
    await alsoWrite?.(tx);
  };
  await (body.replace ? replaceImport(hub, name, actor, store) : commitChange(hub, store));
  hub.nudgeRotation();
  return showSecret(hub, hub.db, name);
}

/** Returns the validated name for a new secret. Throws if it is malformed, or `secret_reserved` if it is reserved. */
export function parseNewSecretName(text: string): string {
  const name = parseSecretName(text);
  if (name === HOST_TOKEN || name === AUTHORITY) throw new RollcallError('secret_reserved', { secret: name });
  return name;
}

/** Creates the master key for the first host, unless the operator has created or imported one. */
export async function ensureMasterKey(hub: Using<'evidence'>, tx: Tx, actor: Actor): Promise<void> {
  if ((await findSecret(tx, hub.vault, MASTER)) === undefined) await storeSecret(hub, tx, MASTER, {}, actor);
}

/**
 * Stores version 1 of a new secret, and assigns it to `body.usedBy`. The caller must check that the name is unused and
 * passes `parseNewSecretName`. Throws `secret_value_known` if another secret has this value, `secret_value_revoked` if
 * the value was revoked or has a recorded expiry, and errors such as `weak_secret` for an unsuitable value.
 */
export async function storeSecret(
  hub: Using<'evidence'>,
  tx: Tx,
  name: string,
  body: Omit<CreateSecretBody, 'name'>,
  actor: Actor,
): Promise<void> {
  const { value, scheme, weak } = name === MASTER ? readMaster(hub, body) : readToken(hub, body);
  const now = hub.clock.now();
  const fields = { secret: name, version: 1, state: 'current', scheme, createdAtMs: now } as const;
  const version = createVersion(hub.vault, value, fields);
  const otherName = await findSecretByDigest(tx, version.digest);
  if (otherName !== undefined) throw new RollcallError('secret_value_known', { secret: otherName });
  // The trust record, a file outside the database, outlives a deleted secret. It would reject this value now or at its
  // recorded expiry.
  const recorded = hub.trust.record.versions.get(encodeHex(version.digest));
  if (refusalAt(recorded, Number.POSITIVE_INFINITY) !== null) throw new RollcallError('secret_value_revoked');
  await releaseName(hub, tx, name, actor);
  await writeSecret(tx, hub.vault, { name, weak, createdAtMs: now });
  await writeVersion(tx, hub.vault, version);
  if (name !== MASTER) await newSetupRecord.write(tx, hub.vault, name, true);
  if (body.variable !== undefined) await writeMeta(tx, hub.vault, `variable ${name}`, body.variable);
  const declared = await declareNewSecret(hub, tx, version, body);
  const participants = await addParticipants(hub, tx, name, body.usedBy ?? []);
  await recordParticipants(hub, tx, name, []);
  await appendAudit(tx, {
    at: now,
    actor,
    action: body.value === undefined ? 'secret.created' : 'secret.imported',
    target: name,
    outcome: 'done',
    details: { version: 1, ...(scheme === null ? { participants, weak, ...declared } : { scheme: scheme.name }) },
  });
  // From now on the hub signs its time, and agents ignore earlier times. The hub must not restart at an earlier one.
  await hub.clock.save(tx);
}

/** Runs `writeParticipants` in its own transaction, and returns the secret's description. */
export async function changeParticipants(
  hub: Using<'evidence'>,
  secret: string,
  body: ParticipantsBody,
  actor: Actor,
): Promise<SecretRow> {
  await commitChange(hub, (tx) => writeParticipants(hub, tx, secret, body, actor));
  hub.nudgeRotation();
  return showSecret(hub, hub.db, secret);
}

/**
 * Adds or removes the hosts, pools and callers that use the token. Throws `rotation_running` for a removal during a
 * rotation, `no_such_participant`, or `agents_too_old` if an added host's agent cannot handle the secret.
 */
export async function writeParticipants(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  body: ParticipantsBody,
  actor: Actor,
): Promise<void> {
  await readSecret(hub, tx, secret);
  const gap = await findRestoreGap(hub, tx, secret);
  const removed = body.remove ?? [];
  // The rotation could not verify that removed participants stopped using the old version. Operators must use
  // `rotation exclude` instead. After a restore, they must be able to repeat a removal that the database has lost.
  if (removed.length > 0 && hub.trust.problem === null && (await findRunning(tx, hub.vault, secret)) !== undefined) {
    throw new RollcallError('rotation_running', { hosts: [] });
  }
  for (const participant of removed.map(toStoredParticipant)) {
    if (!(await removeParticipant(tx, secret, participant)))
      throw new RollcallError('no_such_participant', { secret, participant });
  }
  const added = await addParticipants(hub, tx, secret, body.add ?? [], gap);
  if (removed.length > 0) await withdrawToken(hub, tx, secret);
  await recordParticipants(hub, tx, secret, removed.map(toStoredParticipant));
  await auditChange(hub, tx, actor, 'secret.participants_changed', secret, { added, removed });
}

/** Reserved, because it is the name of an auth method: each host has its own host token. */
const HOST_TOKEN = 'host-token';

interface NewValue {
  readonly value: Uint8Array;
  readonly scheme: MasterScheme | null;
  readonly weak: boolean;
}

/** Returns the imported master key, or a random one. Throws `weak_secret` or `malformed_request`. */
function readMaster(hub: Basics, { value, scheme = { name: 'hkdf' } }: Omit<CreateSecretBody, 'name'>): NewValue {
  const master = value === undefined ? hub.random(32) : decodeBase64url(value);
  if (master === undefined || master.length > limits.masterMaxBytes) throw new RollcallError('malformed_request');
  if (master.length < limits.masterMinBytes) throw new RollcallError('weak_secret');
  try {
    assertMasterVersion({ version: 1, master, scheme });
  } catch (cause) {
    throw new RollcallError('malformed_request', { what: 'scheme' }, { cause });
  }
  return { value: master, scheme, weak: false };
}

/**
 * Returns the imported token without surrounding white space, or a generated one. Throws if the hub could not verify
 * the imported token later, which `createTokenVerifier` checks.
 */
function readToken(hub: Basics, body: Omit<CreateSecretBody, 'name'>): NewValue {
  const { value, weak = false } = body;
  if (value === undefined)
    return { value: utf8(generateNext(mergeDeclaration({}, body), undefined, hub.random)), scheme: null, weak: false };
  const bytes = decodeBase64url(value);
  const text = bytes === undefined ? undefined : decodeUtf8(bytes);
  if (text === undefined) throw new RollcallError('malformed_token');
  // A signing or encryption key may contain spaces, because it is never sent in a request. The exception is a
  // space-separated list of keys.
  const allowsSpaces = (body.use ?? 'sent') !== 'sent' && !body.list?.endsWith('space');
  createTokenVerifier({ current: { version: 1, value: text }, weak, allowsSpaces });
  const trimmed = text.trim();
  return { value: utf8(trimmed), scheme: null, weak: weak && trimmed.length < limits.importedTokenMinCharacters };
}

async function addParticipants(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  names: readonly string[],
  gap?: RestoreGap,
): Promise<readonly string[]> {
  const participants = names.map(toStoredParticipant);
  if (participants.length === 0) return participants;
  const hosts = await addMembers(tx, hub.vault, secret, participants);
  const old = [...hosts].filter((host) => wouldMisread(hub, host, secret));
  if (old.length > 0) throw new RollcallError('agents_too_old', { hosts: old.sort() });
  await assertTokenLimit(hub, tx, hosts);
  await includeAgain(hub, tx, [secret], [...hosts, ...participants]);
  // After a restore, a new host would receive the backup's version, which the other hosts may reject.
  if ((await issueAssignments(hub, tx, secret, hosts)) && gap !== undefined) assertNoRestoreGap(gap, {});
  return participants;
}

/**
 * Records removed participants, so that the removals can be repeated after a restore. Additions are not repeated. A
 * change between `all` and a list of hosts therefore does not count as a removal, because repeating it would take the
 * token from hosts that still need it.
 */
async function recordParticipants(
  { vault }: Basics,
  tx: Tx,
  secret: string,
  removed: readonly string[],
): Promise<void> {
  const prefix = `token ${secret} `;
  const members = await readMembership(tx, vault, secret);
  const isKept = (grant: string) => grant.startsWith(prefix) && members.overlaps(grant.slice(prefix.length));
  const grants = removed.map((participant) => prefix + participant);
  await recordGrants(tx, vault, grants, isKept);
}
