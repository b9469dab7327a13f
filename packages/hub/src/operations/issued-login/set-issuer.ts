/** `secret import --issuer` and `secret issuer`: chooses the one host that manages a credential. */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import type { SecretRow, SetIssuerBody } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { recordChange } from '../../database/changes.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { assertNewAgents } from '../../secrets/issued-login/check-start.ts';
import { findIssuer, isIssuerGone, writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { cancelRotation } from '../../secrets/shared-tokens/cancel-rotation.ts';
import { listVersions, readSecret } from '../../secrets/versions/secrets.ts';
import { catchUp, commitChange } from '../../transactions/refresh.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { declareIssued } from '../manage-secrets/declare-secret.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';

/** Also cancels a rotation that waits for its value, unless its issuer is gone, and replaces a damaged record. */
export async function setIssuer(
  hub: Using<'evidence' | 'wakeups'>,
  name: string,
  body: SetIssuerBody,
  actor: Actor,
): Promise<SecretRow> {
  const { host, value, usedBy = ['all'], weak = false, replace = false } = body;
  if (!versionRulesOf(name).isShared) throw new RollcallError('issuer_not_possible');
  await catchUp(hub);
  let canceled: string | undefined;
  const write = async (tx: Tx): Promise<void> => {
    await readSecret(hub, tx, name);
    if (hub.registry.get(host) === undefined) throw new RollcallError('host_unknown', { host });
    canceled = await assignIssuer(hub, tx, name, host, actor);
  };
  if (value === undefined) await commitChange(hub, write);
  else await createSecret(hub, { name, value: encodeBase64url(utf8(value)), usedBy, weak, replace }, actor, write);
  hub.wakeups.wake(host);
  return { ...(await showSecret(hub, hub.db, name)), ...(canceled !== undefined && { canceled }) };
}

/** The secret and the host must exist. Returns the id of the rotation that this cancels. */
export async function assignIssuer(
  hub: Using<'evidence'>,
  tx: Tx,
  name: string,
  host: string,
  actor: Actor,
): Promise<string | undefined> {
  const before = await awaitOrUnreadable(findIssuer(hub, tx, name));
  const running = await findRunning(tx, hub.vault, name);
  if (before === undefined && running !== undefined && !running.lacksValue)
    throw new RollcallError('rotation_running', { hosts: [] });
  for (const version of await listVersions(tx, hub.vault, name))
    if (version.state === 'current') await assertNewAgents(hub, tx, version, host);
  if (before === undefined) await declareIssued(hub, tx, name);
  const evidence = typeof before === 'object' && before.host === host ? before.evidence : undefined;
  const takesOver = typeof before === 'object' && before.host !== host && isIssuerGone(hub, before);
  const endsOn = before === undefined ? 'undecided' : before === 'unreadable' ? undefined : before.endsOn;
  await writeIssuer(tx, hub.vault, name, {
    host,
    evidence,
    endsOn,
    isStrict: typeof before === 'object' ? before.isStrict : true,
    ...(typeof before === 'object' && { oldPasswords: before.oldPasswords }),
    ...(takesOver && { overwrites: before.overwrites }),
  });
  const canceled = running?.lacksValue && !takesOver ? running.id : undefined;
  if (running !== undefined && canceled !== undefined) await cancelRotation(hub, tx, running, actor, 'issuer_set');
  const former = typeof before === 'object' ? [`issuer ${name} ${before.host}`] : [];
  await recordGrants(tx, hub.vault, former, (grant) => grant === `issuer ${name} ${host}`);
  await recordChange(tx);
  await auditChange(hub, tx, actor, 'issuer.set', name, { host });
  return canceled;
}
