/** Finds the kind of a credential, and refuses what that kind does not support. */

import { isDisabling } from '@rollcall/core/auth-methods';
import { assertCapable, type Capability, type CredentialKind } from '@rollcall/core/internal/capabilities';
import { AUTHORITY } from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { readDeclaration, type StoredDeclaration } from '../policy/declarations.ts';
import { listVersions, MASTER, readSecret, type VersionRecord } from '../versions/secrets.ts';
import { hasFields } from './check-start.ts';
import { findIssuer, type IssuerRecord } from './issuer-record.ts';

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

const kindOfUse = { signs: 'signing_key', encrypts: 'encryption_key', fixed: 'fixed' } as const;

export function kindOfToken(
  issuer: IssuerRecord | undefined,
  versions: readonly VersionRecord[],
  { use = 'sent', expiries }: StoredDeclaration = {},
): CredentialKind {
  if (issuer !== undefined) return issuer.evidence?.kind === 'manual' ? 'issued_by_hand' : 'issued';
  if (use !== 'sent') return kindOfUse[use];
  return expiries !== undefined || versions.some(hasFields) ? 'issued_by_hand' : 'shared_token';
}

export async function assertSupported(hub: Basics, db: Db, name: string, capability: Capability): Promise<void> {
  assertCapable(await readCredentialKind(hub, db, name), capability, name);
}
