/**
 * Stores and reads whether a finished rotation is verified. While the rotation runs, the hub keeps a summary of the
 * evidence for each finished phase. When it is done, the hub reduces those summaries to a list of gaps, which are the
 * reasons why it is not verified. An empty list means verified. The rules are in core's `report/verification.ts`.
 */
import { firstPassIdOf, isSecondPass } from '@rollcall/core/internal/passes';
import {
  describeVerification,
  type FinishedRotation,
  findVerificationGaps,
  NOT_RECORDED,
  type PhaseEnd,
  type VerificationGap,
} from '@rollcall/core/internal/verification';
import { AUTHORITY, isRunning, oldTokenVerifies, type Rotation } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, type Readable } from '../../database/trust-row.ts';
import type { Basics, Caches } from '../../hub.ts';
import { listCompletedForCurrent } from '../rotation/rotations.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { MASTER } from '../versions/secrets.ts';

interface Stored {
  readonly gaps: readonly VerificationGap[];
}

const phaseEnds = keyedRecord<FinishedRotation['phases']>('phase_ends');
const verifications = keyedRecord<Stored>('verification');

/**
 * Stores the evidence of the phase that has just finished, or the final result once the rotation is done. A rollback
 * deletes both. A damaged record never prevents a phase from finishing. `readLeftBehind` is called only for the last
 * phase.
 */
export async function recordPhaseEnd(
  hub: Caches,
  tx: Tx,
  after: Rotation,
  end: PhaseEnd,
  readLeftBehind: () => Promise<Pick<FinishedRotation, 'cutOff' | 'excluded' | 'paused' | 'healthOnly'>>,
): Promise<void> {
  const { id, reason, secret } = after;
  if (after.phase === 'reverting' || after.phase === 'withdrawing' || after.phase === 'rolled_back') {
    await phaseEnds.delete(tx, id);
    return verifications.delete(tx, id);
  }
  const earlier = await awaitOrUnreadable(phaseEnds.find(tx, hub.vault, id));
  const phases = [...(earlier === 'unreadable' ? [null] : (earlier ?? [])), end];
  if (isRunning(after)) return phaseEnds.write(tx, hub.vault, id, phases);
  const gaps = findVerificationGaps({
    kind: kindOfRotation(hub, secret),
    reason,
    phases,
    isPastDeadline: !oldTokenVerifies(after, hub.clock.now()),
    ...(await readLeftBehind()),
    ...(isSecondPass(after) && { inherited: await readGaps(hub, tx, firstPassIdOf(id)) }),
  });
  await verifications.write(tx, hub.vault, id, { gaps });
  await phaseEnds.delete(tx, id);
}

function kindOfRotation({ secrets }: Caches, secret: string): FinishedRotation['kind'] {
  if (secret === MASTER) return 'master_key';
  if (secret === AUTHORITY) return 'authority';
  if (secret.includes(':')) return 'auth_method';
  return kindOfSecret(secrets, secret).ending === undefined ? 'token' : 'key';
}

/** Returns why the finished rotation `id` is not verified. A missing or damaged record is such a reason. */
export async function readGaps({ vault }: Basics, db: Db, id: string): Promise<readonly VerificationGap[]> {
  return gapsOf(await awaitOrUnreadable(verifications.find(db, vault, id)));
}

function gapsOf(stored: Readable<Stored> | undefined): readonly VerificationGap[] {
  return stored === undefined || stored === 'unreadable' ? NOT_RECORDED : stored.gaps;
}

/** Returns the `verification` field for `rotation status`, or `{}` unless the rotation is done. */
export async function showVerification(hub: Basics, rotation: Rotation): Promise<Pick<RotationStatus, 'verification'>> {
  if (rotation.phase !== 'done') return {};
  return { verification: describeVerification(rotation.secret, await readGaps(hub, hub.db, rotation.id)) };
}

/** Returns the ids of those rotations that are verified. */
export async function listVerified({ db, vault }: Basics, rotations: readonly Rotation[]): Promise<Set<string>> {
  const ids = rotations.filter(({ phase }) => phase === 'done').map(({ id }) => id);
  const stored = await verifications.list(db, vault, ids);
  return new Set(stored.filter(([, one]) => gapsOf(one).length === 0).map(([id]) => id));
}

/**
 * Returns, for each secret, the result of the finished rotation that created its current version. Runs two SQL
 * statements for all secrets together.
 */
export async function listVerifications({
  db,
  vault,
}: Basics): Promise<ReadonlyMap<string, NonNullable<SecretSummary['verification']>>> {
  const rotations = await listCompletedForCurrent(db, vault);
  const ids = rotations.map(({ id }) => id);
  const stored = new Map(await verifications.list(db, vault, ids));
  return new Map(
    rotations.map(({ id, secret }) => [
      secret,
      { rotation: id, ...describeVerification(secret, gapsOf(stored.get(id))) },
    ]),
  );
}
