/** What a secret with an issuer, or a value from an operator, adds to the start of a rotation. */

import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { assertSuccessor, isSilent } from '@rollcall/core/issuers';
import { refusalAt } from '@rollcall/core/pins';
import { createTokenVerifier } from '@rollcall/core/verify';
import type { Db, Tx } from '../../database/schema.ts';
import type { Caches } from '../../hub.ts';
import { isShaped, knowsNoShapes } from '../../legacy/old-readers.ts';
import { readMembership } from '../assignments/participants.ts';
import type { StartInput } from '../rotation/rotator.ts';
import { findSecretByDigest, type VersionRecord } from '../versions/secrets.ts';
import { hasFields, textOf } from '../versions/value-text.ts';
import { describeGoneIssuer, findIssuer, type IssuerRecord, isIssuerGone } from './issuer-record.ts';

/** Throws `agents_too_old`, `replicas_too_old` or `issuer_unavailable`. An issuer that reports a failure only blocks the rotation. */
export async function assertIssuerPresent(
  hub: Caches,
  db: Db,
  current: VersionRecord,
  input: StartInput,
): Promise<void> {
  const issuer = await findIssuer(hub, db, input.secret);
  if (issuer === undefined) return;
  const { host, evidence } = issuer;
  // After a leak, a host must not prevent the rotation by claiming to be old.
  if (input.reason !== 'leak') await assertNewAgents(hub, db, current, host, input.exclude);
  // After a leak, the rotation is stored, so that it continues as soon as another agent takes over.
  const isGone = isIssuerGone(hub, issuer);
  if (isGone && input.reason !== 'leak')
    throw new RollcallError('issuer_unavailable', { host, ...describeGoneIssuer(input.secret, issuer) });
  if (!isGone && (isSilent(evidence, hub.clock.now()) || evidence?.kind === 'unknown'))
    throw new RollcallError('issuer_unavailable', { host });
  if (evidence?.kind !== 'manual') await assertNoOldReplica(db);
}

/** A replica of 0.3 cannot ask for the value of a stored rotation, and would enforce its deadline without one. */
async function assertNoOldReplica(db: Db): Promise<void> {
  const replicas = await listReplicasOf(db, /^0\.3\./);
  if (replicas.length > 0) throw new RollcallError('replicas_too_old', { replicas });
}

/** Checks no MAC, so use the result only to refuse a change. */
export async function listReplicasOf(db: Db, releases: RegExp): Promise<string[]> {
  const rows = await db.selectFrom('replicas').select(['name', 'version']).orderBy('name').execute();
  return rows.filter(({ version }) => releases.test(version)).map(({ name }) => name);
}

/** For a value from an issuer or an operator. */
export async function verifyNextValue(hub: Caches, tx: Tx, current: VersionRecord, given: string): Promise<Uint8Array> {
  const value = given.trim();
  createTokenVerifier({ current: { version: 1, value } });
  assertSuccessor(textOf(current) ?? '', value);
  const digest = hub.vault.digest(utf8(value));
  const other = await findSecretByDigest(tx, digest);
  if (other !== undefined) throw new RollcallError('secret_value_known', { secret: other });
  if (refusalAt(hub.trust.record.versions.get(encodeHex(digest)), Number.POSITIVE_INFINITY) !== null)
    throw new RollcallError('secret_value_revoked');
  return utf8(value);
}

/** An old agent runs no issuer, and takes named fields for one token. Throws `agents_too_old`. */
export async function assertNewAgents(
  hub: Caches,
  db: Db,
  current: VersionRecord,
  issuerHost: string,
  excluded: readonly string[] = [],
): Promise<void> {
  const members = hasFields(current) ? await readMembership(db, hub.vault, current.secret) : undefined;
  // An old replica would deliver a shaped value to any agent.
  if (isShaped(current)) await assertNoOldReplica(db);
  const isOld = isShaped(current) ? knowsNoShapes : isTooOld;
  const hosts = [...hub.registry.cached()]
    .filter(({ id }) => isOld(hub, id) && (id === issuerHost || (members?.has(id) && !excluded.includes(id))))
    .map(({ id }) => id);
  if (hosts.length > 0) throw new RollcallError('agents_too_old', { hosts: hosts.sort() });
}

export function isTooOld({ registry }: Pick<Caches, 'registry'>, host: string): boolean {
  const entry = registry.get(host);
  return entry?.status === 'active' && /^0\.[0-2]\./.test(entry.agentVersion ?? '');
}

/** Throws `declaration_unsupported` once an issuer has reported that it creates the versions. */
export function assertMayExpire(secret: string, issuer: IssuerRecord | undefined): void {
  if ((issuer?.evidence?.kind ?? 'manual') === 'manual') return;
  const hint = `The secret’s issuer creates each version, so schedule rotations instead of declaring an expiry date: \`rollcall secret policy ${secret} --every 30d\`.`;
  throw new RollcallError('declaration_unsupported', { secret, hint });
}
