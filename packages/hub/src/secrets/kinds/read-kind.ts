/** Finds the kind of a credential, and refuses what that kind does not support. */

import { assertCapable, type Capability, type CredentialKind } from '@rollcall/core/internal/capabilities';
import type { Db } from '../../database/schema.ts';
import type { Basics, Using } from '../../hub.ts';
import { issuerCounterpart } from '../issued-login/issuer-counterpart.ts';
import { findIssuer } from '../issued-login/issuer-record.ts';
import { readDeclaration } from '../policy/declarations.ts';
import { decideKind, findOwnKind } from '../versions/kind-of.ts';
import { listVersions, readSecret } from '../versions/secrets.ts';
import { type Counterpart, NO_COUNTERPART } from './counterpart.ts';

/** Reads the facts from `db`, so a transaction sees its own changes. Throws `secret_unknown` or `store_unreadable`. */
export async function readCredentialKind(hub: Basics, db: Db, name: string): Promise<CredentialKind> {
  const own = findOwnKind(name);
  if (own !== undefined) return own;
  await readSecret(hub, db, name);
  const issuer = await findIssuer(hub, db, name);
  if (issuer !== undefined) return decideKind(issuer, []).name;
  return decideKind(issuer, await listVersions(db, hub.vault, name), await readDeclaration(db, hub.vault, name)).name;
}

/** Throws `store_unreadable`. */
export async function readCounterpart(hub: Using<'evidence'>, db: Db, secret: string): Promise<Counterpart> {
  const issuer = await findIssuer(hub, db, secret);
  return issuer === undefined ? NO_COUNTERPART : issuerCounterpart(hub, secret, issuer);
}

export async function assertSupported(hub: Basics, db: Db, name: string, capability: Capability): Promise<void> {
  assertCapable(await readCredentialKind(hub, db, name), capability, name);
}
