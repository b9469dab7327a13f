/** Shows what is declared about a secret, and what probably should be. */

import type { CredentialKind } from '@rollcall/core/internal/capabilities';
import { canKeepFormat, findFormatChange, findFormatRisk, findLikelyUse } from '@rollcall/core/internal/declaring';
import { findProfileNamed } from '@rollcall/core/internal/secret-kinds';
import type { PlanAnswer, SecretRow } from '@rollcall/protocol';
import { findMeta } from '../../database/meta.ts';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Hub } from '../../hub.ts';
import { toDeclaration } from '../../secrets/policy/declarations.ts';
import { isUndeclared } from '../../secrets/versions/data-need.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { hasFields, textOf } from '../../secrets/versions/value-text.ts';

type Deps = Pick<Hub, 'secrets' | 'vault'>;

export async function showDeclaration(hub: Deps, db: Db, secret: string): Promise<Partial<SecretRow>> {
  const declared = hub.secrets.declaration(secret);
  if (declared.isUnreadable) return { isDeclarationDamaged: true };
  return {
    ...toDeclaration(declared, hub.secrets.versions(secret)),
    ...(await showLikelyUse(hub, db, secret)),
    ...showFormatRisk(hub, secret),
  };
}

export function showFormatRisk({ secrets }: Deps, secret: string): Pick<SecretRow, 'formatRisk'> {
  const declared = secrets.declaration(secret);
  const current = secrets.versions(secret).find(({ state }) => state === 'current');
  const isGenerated = secret !== MASTER && kindOfSecret(secrets, secret).source === 'hub';
  const value = isGenerated && current !== undefined && !hasFields(current) ? textOf(current) : undefined;
  const formatRisk = value === undefined ? undefined : findFormatRisk(declared, value);
  return formatRisk === undefined ? {} : { formatRisk };
}

export async function showLikelyUse(
  { secrets, vault }: Deps,
  db: Db,
  secret: string,
): Promise<Pick<SecretRow, 'likelyUse'>> {
  if (!isUndeclared(secrets, secret)) return {};
  const current = secrets.versions(secret).find(({ state }) => state === 'current');
  if (current === undefined || hasFields(current)) return {};
  const variable = await awaitOrUnreadable(findMeta(db, vault, `variable ${secret}`));
  const likelyUse = findLikelyUse(secret, variable, textOf(current) ?? '');
  return likelyUse === undefined ? {} : { likelyUse };
}

export function showFormatChange(
  { secrets }: Deps,
  secret: string,
  kind: CredentialKind,
): Pick<PlanAnswer, 'formatChange'> {
  const current = secrets.versions(secret).find(({ state }) => state === 'current');
  const value = current && findProfileNamed(kind)?.source === 'hub' ? textOf(current) : undefined;
  if (value === undefined) return {};
  const to = findFormatChange(secrets.declaration(secret), value);
  return to === undefined ? {} : { formatChange: { to, canKeep: canKeepFormat(value) } };
}
