/** Shows what is declared about a secret, and what probably should be. */

import type { CredentialKind } from '@rollcall/core/internal/capabilities';
import { canKeepFormat, findFormatChange } from '@rollcall/core/internal/declaring';
import type { PlanAnswer, SecretRow } from '@rollcall/protocol';
import type { Hub } from '../../hub.ts';
import { textOf } from '../../secrets/issuers/check-start.ts';
import { toDeclaration } from '../../secrets/policy/declarations.ts';
import { likelyUseOf } from '../../secrets/versions/data-need.ts';

type Deps = Pick<Hub, 'secrets'>;

export function showDeclaration(hub: Deps, secret: string): Partial<SecretRow> {
  const declared = hub.secrets.declaration(secret);
  if (declared.isUnreadable) return { isDeclarationDamaged: true };
  return { ...toDeclaration(declared, hub.secrets.versions(secret)), ...showLikelyUse(hub, secret) };
}

export function showLikelyUse(hub: Deps, secret: string): Pick<SecretRow, 'likelyUse'> {
  const likelyUse = likelyUseOf(hub, secret);
  return likelyUse === undefined ? {} : { likelyUse };
}

const GENERATED: readonly CredentialKind[] = ['shared_token', 'signing_key', 'encryption_key'];

export function showFormatChange(
  { secrets }: Deps,
  secret: string,
  kind: CredentialKind,
): Pick<PlanAnswer, 'formatChange'> {
  const current = secrets.versions(secret).find(({ state }) => state === 'current');
  const value = current && GENERATED.includes(kind) ? textOf(current) : undefined;
  if (value === undefined) return {};
  const to = findFormatChange(secrets.declaration(secret), value);
  return to === undefined ? {} : { formatChange: { to, canKeep: canKeepFormat(value) } };
}
