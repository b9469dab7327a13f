/** Which Kubernetes Secrets may have a secret. */

import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { type Grant, recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { changeUnadopted } from './unadopted.ts';

export interface Permission {
  /** `adopt_from` of the fleet file. */
  readonly from: readonly string[];
  /** Until the first adoption: the rest of the declaration, and who has last changed it. */
  readonly waiting?: { readonly declared: DeclaredSecret; readonly by: Actor };
}

export const permissions: KeyedRecord<Permission> = keyedRecord('adoption');

export function adoptionGrant(secret: string, uri: string): Grant {
  return `adoption ${secret} ${uri}`;
}

export async function changePermission(
  hub: Basics,
  tx: Tx,
  secret: string,
  { added, removed }: Readonly<Record<'added' | 'removed', readonly string[]>>,
  actor: Actor,
): Promise<void> {
  const before = await permissions.find(tx, hub.vault, secret);
  const from = [...new Set([...(before?.from ?? []), ...added])].filter((uri) => !removed.includes(uri)).sort();
  if (from.length === 0) await permissions.delete(tx, secret);
  else await permissions.write(tx, hub.vault, secret, { ...before, from });
  await changeUnadopted(hub, tx, secret, { added, removed });
  const toGrant = (uri: string): string => adoptionGrant(secret, uri);
  const granted = new Set(from.map(toGrant));
  await recordGrants(tx, hub.vault, removed.map(toGrant), (grant) => granted.has(grant));
  await auditChange(hub, tx, actor, 'secret.adopt_from_changed', secret, { added, removed });
}

/** Secrets that wait for their value must not go to a later host or `pool:NAME` with this name. */
export async function undeclareHolder({ vault }: Basics, tx: Tx, holder: string): Promise<void> {
  for (const [secret, permission] of await permissions.list(tx, vault)) {
    if (permission === 'unreadable' || !permission.waiting?.declared.used_by?.includes(holder)) continue;
    const { declared, by } = permission.waiting;
    const used_by = declared.used_by?.filter((one) => one !== holder) ?? [];
    await permissions.write(tx, vault, secret, { ...permission, waiting: { declared: { ...declared, used_by }, by } });
  }
}
