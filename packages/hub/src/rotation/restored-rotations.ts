/** After a restore, moves rotations of shared tokens to where the trust record says they were. */
import { isRunning, type RecordedPhase, type Rotation, recordedPhase } from '@rollcall/core/rotation';
import type { RestoreAnswer } from '@rollcall/protocol';
import type { Actor } from '../audit/audit.ts';
import type { Db } from '../database/schema.ts';
import { transact } from '../database/transaction.ts';
import { awaitOrUnreadable } from '../database/trust-row.ts';
import type { Hub, HubData } from '../hub.ts';
import { refusedOf } from '../secrets/accepted-versions.ts';
import { findRunning } from '../secrets/rotations.ts';
import { listTokenNames, listVersions, MASTER } from '../secrets/secrets.ts';
import { endRotation } from './adopt-tokens.ts';
import { tokenKind } from './token-kind.ts';
import { enterPhase } from './write.ts';

interface Comparison {
  readonly current: number | undefined;
  readonly running: Rotation | undefined;
  readonly revoked: readonly number[];
  readonly hasLostVersion: boolean;
  readonly phase: RecordedPhase | null;
}

async function compareWithRecord({ vault, trust }: HubData, db: Db, secret: string): Promise<Comparison> {
  const versions = await listVersions(db, vault, secret);
  const running = await findRunning(db, vault, secret);
  const revoked = refusedOf(versions, trust);
  const highest = Math.max(...versions.map(({ version }) => version));
  const hasLostVersion = [...trust.record.versions.values()].some(
    (recorded) => recorded.secret === secret && recorded.version > highest && recorded.refused === null,
  );
  const current = versions.find(({ state }) => state === 'current')?.version;
  const phase = running === undefined ? null : recordedPhase(running, revoked, hasLostVersion);
  return { current, running, revoked, hasLostVersion, phase };
}

/** What the hub or the operator must do about a version that the database accepts but the trust record rejects. */
export async function actionForRevoked(
  hub: HubData,
  secret: string,
  version: number,
): Promise<NonNullable<RestoreAnswer['versions'][number]['action']>> {
  const { current, running, revoked, hasLostVersion, phase } = await compareWithRecord(hub, hub.db, secret);
  if (secret === MASTER) return version === current ? 'rotate' : 'none';
  if (phase === 'disable') return 'finish';
  if (phase === 'withdrawing') return 'roll_back';
  if (hasLostVersion || revoked.includes((phase === 'done' ? running?.to : current) ?? version)) return 'adopt';
  return running === undefined ? 'disable' : 'none';
}

/** Call in the new epoch, so that hosts apply the assignments. Skips secrets with damaged rows. Safe to repeat. */
export async function moveRestoredRotations(hub: Hub, actor: Actor): Promise<void> {
  for (const secret of await listTokenNames(hub.db)) await awaitOrUnreadable(moveRotation(hub, secret, actor));
}

function moveRotation(hub: Hub, secret: string, actor: Actor): Promise<void> {
  return transact(hub.db, async (tx) => {
    const { running, phase } = await compareWithRecord(hub, tx, secret);
    if (running === undefined || phase === null || phase === running.phase) return;
    const after = { ...running, phase, phaseStartedAtMs: hub.clock.now(), pausedBecause: null };
    // This issues no assignments, so hosts keep their later tokens until the operator adopts them.
    if (!isRunning(after))
      return endRotation(hub, tx, running, phase === 'done' ? after.to : after.from, actor, 'restored');
    const view = await tokenKind.view(hub, tx, running);
    await enterPhase(hub, tx, { kind: tokenKind, view, after, actor, because: 'restored' });
  });
}
