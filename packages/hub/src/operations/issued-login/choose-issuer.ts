/** `secret issuer`: sets the issuer, unless the schedules of the secret could not run with it. */
import { RollcallError } from '@rollcall/core/errors';
import { whyUnsupported } from '@rollcall/core/internal/capabilities';
import { isHostFresh } from '@rollcall/core/liveness';
import type { SecretRow, SetIssuerBody } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import type { MetaKey } from '../../database/meta-keys.ts';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { deleteIssuer, findIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readCredentialKind } from '../../secrets/kinds/read-kind.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setIssuer } from './set-issuer.ts';
import { awaitFirstReport } from './steps/await-issuer.ts';

type Deps = Using<'evidence' | 'wakeups'>;

/** An agent says what its issuer can do only after it was chosen, so a refusal undoes the choice. */
export async function chooseIssuer(hub: Deps, name: string, body: SetIssuerBody, actor: Actor): Promise<SecretRow> {
  const before = await awaitOrUnreadable(findIssuer(hub, hub.db, name));
  const row = await setIssuer(hub, name, body, actor);
  if (before === 'unreadable' || before?.host === body.host) return row;
  const mustSchedule = before?.evidence?.kind !== 'manual' && (await hasSchedule(hub.db, name));
  // A rotation often follows a takeover at once, and cannot start before the first report.
  const successor = before && hub.registry.get(body.host);
  if (mustSchedule || (successor && isHostFresh(successor, hub.clock.monotonic()))) await awaitFirstReport(hub, name);
  if (!mustSchedule) return row;
  const unsupported = whyUnsupported(await readCredentialKind(hub, hub.db, name), 'schedule');
  if (unsupported === undefined) return row;
  if (before === undefined) await removeIssuer(hub, name, body.host, actor);
  else await setIssuer(hub, name, { host: before.host }, actor);
  throw new RollcallError(unsupported.code, {
    cause: `${name} has a schedule, but with this issuer ${unsupported.reason}`,
    hint: `Run \`rollcall rotation unschedule ${name}\`, and repeat the command.`,
  });
}

async function hasSchedule(db: Db, secret: string): Promise<boolean> {
  const keys: MetaKey[] = [`rotation_schedule ${secret}`, `schedule ${secret}`];
  return (await db.selectFrom('meta').select('key').where('key', 'in', keys).execute()).length > 0;
}

function removeIssuer(hub: Deps, name: string, host: string, actor: Actor): Promise<void> {
  return commitChange(hub, async (tx) => {
    if ((await findRunning(tx, hub.vault, name)) !== undefined)
      throw new RollcallError('rotation_running', { hosts: [] });
    await deleteIssuer(tx, name);
    await recordGrants(tx, hub.vault, [`issuer ${name} ${host}`], () => false);
    await auditChange(hub, tx, actor, 'issuer.set', name, { host: null });
  });
}
