/** Finds the kind of a credential, and refuses what that kind does not support. */

import { isDisabling } from '@rollcall/core/auth-methods';
import { assertCapable, type Capability, type CredentialKind } from '@rollcall/core/internal/capabilities';
import { chooseProfile } from '@rollcall/core/internal/secret-kinds';
import { AUTHORITY } from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Basics, Using } from '../../hub.ts';
import { issuerCounterpart } from '../issued-login/issuer-counterpart.ts';
import { findIssuer, type IssuerRecord } from '../issued-login/issuer-record.ts';
import { readDeclaration, type StoredDeclaration } from '../policy/declarations.ts';
import { listVersions, MASTER, readSecret, type VersionRecord } from '../versions/secrets.ts';
import { hasFields } from '../versions/value-text.ts';
import { type Counterpart, NO_COUNTERPART } from './counterpart.ts';

/** Throws `secret_unknown`. Until its first report, an issuer counts as one that creates versions. */
export async function readCredentialKind(hub: Basics, db: Db, name: string): Promise<CredentialKind> {
  if (name === MASTER) return 'master_key';
  if (name === AUTHORITY) return 'authority';
  if (isDisabling(name)) return 'auth_method';
  await readSecret(hub, db, name);
  const issuer = await findIssuer(hub, db, name);
  if (issuer !== undefined) return kindOfToken(issuer, []);
  return kindOfToken(issuer, await listVersions(db, hub.vault, name), await readDeclaration(db, hub.vault, name));
}

export function kindOfToken(
  issuer: IssuerRecord | undefined,
  versions: readonly VersionRecord[],
  { use, expiries }: StoredDeclaration = {},
): CredentialKind {
  const issuedBy = issuer && (issuer.evidence?.kind === 'manual' ? 'operator' : 'issuer');
  return chooseProfile({ use, issuedBy, isFromVendor: expiries !== undefined || versions.some(hasFields) }).name;
}

/** Throws `store_unreadable`. */
export async function readCounterpart(hub: Using<'evidence'>, db: Db, secret: string): Promise<Counterpart> {
  const issuer = await findIssuer(hub, db, secret);
  return issuer === undefined ? NO_COUNTERPART : issuerCounterpart(hub, secret, issuer);
}

export async function assertSupported(hub: Basics, db: Db, name: string, capability: Capability): Promise<void> {
  assertCapable(await readCredentialKind(hub, db, name), capability, name);
}
