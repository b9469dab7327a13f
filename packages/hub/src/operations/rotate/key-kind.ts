/** What a key that signs or encrypts adds to the rotation of a shared token. */

import { RollcallError } from '@rollcall/core/errors';
import {
  excuseValidSignatures,
  findEndingBlockers,
  isEndingKey,
  type KeyEnding,
  nextEnding,
} from '@rollcall/core/internal/key-rotation';
import { orderOf } from '@rollcall/core/internal/run';
import { isKey, mayLoseKey } from '@rollcall/core/internal/uses';
import { isRunning, type Rotation } from '@rollcall/core/rotation';
import { hubActor } from '../../audit/audit.ts';
import { assertMayChange } from '../../continuity/lost-changes/restore-gap.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { timingOf } from '../../secrets/evidence/timing.ts';
import type { RotationKind, StartInput } from '../../secrets/rotation/kind.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { recordRotation } from '../../secrets/rotation/write.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';

interface KeyView extends TokenView {
  /** Set if the stored ending is outdated. */
  readonly due?: { readonly ending: KeyEnding | undefined };
}

export function withKeys(kind: RotationKind<TokenView>): RotationKind<KeyView> {
  return {
    ...kind,

    check: async (hub, db, latest, input) => kind.check(hub, db, latest, await guardStart(hub, db, latest, input)),

    async start(hub, tx, latest, input) {
      const started = await kind.start(hub, tx, latest, await guardStart(hub, tx, latest, input));
      if (started.rotation.reason === input.reason) return started;
      return { ...started, details: { ...started.details, because: input.reason } };
    },

    async view(hub, db, rotation) {
      const view = await kind.view(hub, db, rotation);
      const terms = hub.secrets.declaration(rotation.secret);
      if (!isKey(terms) || !isEndingKey(rotation)) return view;
      const stored = await findEnding(hub, db, rotation);
      const ending = nextEnding(view, terms, stored, hub.clock.now());
      // Uses are dated when their report arrives.
      const { reportedWithinMs } = timingOf(hub, rotation.secret);
      const uses = excuseValidSignatures(
        view,
        (stored?.sinceMs ?? Infinity) + (terms.lifetimeMs ?? 0) + reportedWithinMs,
      );
      const blockers = [...uses.blockers, ...findEndingBlockers(view, terms, stored, hub.clock.now())];
      return { ...view, ...uses, blockers, ...(ending !== stored && { due: { ending } }) };
    },

    async findOwnStep(hub, tx, view) {
      const { rotation, due } = view;
      return (await kind.findOwnStep?.(hub, tx, view)) ?? (due && (() => storeEnding(hub, tx, rotation, due.ending)));
    },

    decideDeadline(hub, view, input) {
      if (!mayLoseKey(dataNeedOf(hub, view.rotation.secret), { by: 'deadline' }))
        throw new RollcallError('key_has_no_deadline');
      return kind.decideDeadline(hub, view, input);
    },
  };
}

function encrypts({ secrets }: Caches, secret: string): boolean {
  return secrets.declaration(secret).use === 'encrypts';
}

/** Returns the terms on which the rotation may start. */
async function guardStart(
  hub: Using<'evidence'>,
  db: Db,
  latest: Rotation | null,
  input: StartInput,
): Promise<StartInput> {
  const { secret, reason, overwrite, exclude } = input;
  const need = dataNeedOf(hub, secret);
  assertMayOverwriteKey(hub, secret, overwrite);
  if (!mayLoseKey(need, { by: 'deadline' })) return withoutDeadline(latest, input);
  // After a leak, a rotation overwrites the hosts that are ahead without being told to.
  if (reason === 'leak' && !mayLoseKey(need, { by: 'overwrite' })) {
    assertMayOverwriteKey(hub, secret, (await listHostsAhead(hub)).has(secret));
    await assertMayChange(hub, db, secret, { exclude });
  }
  return input;
}

/**
 * A deadline would take an encryption key from programs whose data still needs it, and nothing from the intruder. So a
 * leak starts an ordinary rotation, which advances by itself.
 */
function withoutDeadline(latest: Rotation | null, input: StartInput): StartInput {
  if (input.reason === 'leak' && latest !== null && isRunning(latest)) {
    const hint = `Data needs both versions until it ends: see \`rollcall rotation status ${input.secret}\`. Then repeat this command, because the new version may have leaked too.`;
    throw new RollcallError('rotation_running', { hosts: [], hint });
  }
  if (input.reason === 'leak') return { ...input, reason: 'planned', deadlineMs: null, auto: input.auto ?? 'all' };
  if (input.deadlineMs !== null) throw new RollcallError('key_has_no_deadline');
  return input;
}

/** After a restore, hosts may have the only copy of the key that the data needs. */
export function assertMayOverwriteKey(hub: Caches, secret: string, overwrite = false): void {
  const need = dataNeedOf(hub, secret);
  if (!overwrite || mayLoseKey(need, { by: 'overwrite' })) return;
  const hint = `It looks like a key. Take it from the hosts with \`rollcall secret adopt ${secret}\`. If no stored data needs it, run \`rollcall secret declare ${secret} --use sent\` instead. Then repeat the command.`;
  throw new RollcallError('key_not_overwritten', { secret, ...(need === 'likely' && { hint }) });
}

const endings = keyedRecord<{ readonly of: string; readonly ending: KeyEnding | undefined }>('key_ending');

/** After a return, a rollback or a restore, the other version may have been used again. */
function phaseOf({ epoch }: Basics, { id, phase, phaseStartedAtMs }: Rotation): string {
  return `${id} ${phase} ${phaseStartedAtMs} ${epoch}`;
}

/** A damaged row only starts the wait again. */
async function findEnding(hub: Basics, db: Db, rotation: Rotation): Promise<KeyEnding | undefined> {
  const stored = await awaitOrUnreadable(endings.find(db, hub.vault, rotation.secret));
  return stored !== 'unreadable' && stored?.of === phaseOf(hub, rotation) ? stored.ending : undefined;
}

async function storeEnding(hub: Basics, tx: Tx, rotation: Rotation, ending: KeyEnding | undefined): Promise<void> {
  await endings.write(tx, hub.vault, rotation.secret, { of: phaseOf(hub, rotation), ending });
  await hub.clock.save(tx);
  if (ending?.turn !== undefined)
    await recordRotation(hub, tx, rotation, hubActor, 'rotation.reencryption_ordered', { host: ending.turn.host });
}

/** Tells a host which of its programs may re-encrypt now. Reads the database only if one of them could have the turn. */
export function orderReencryption(hub: Caches, { sender: { entry }, body, isFollowed }: RecordedHeartbeat): Part {
  const files = body.tokenFiles?.filter(({ programs }) => programs?.some(({ reencryption }) => reencryption));
  if (!isFollowed || !files?.length) return '';
  const orders = [...new Set(files.map(({ secret }) => secret))].map(async (secret) => {
    const rotation = hub.secrets.rotation(secret);
    if (rotation === undefined || !encrypts(hub, secret) || !isEndingKey(rotation)) return [];
    const ending = await findEnding(hub, hub.db, rotation);
    if (ending?.turn?.host !== entry.id) return [];
    // A pause also stops the retries, and the cache may not have it yet.
    const isPaused = (await findRunning(hub.db, hub.vault, secret))?.pausedBecause !== null;
    return isPaused ? [] : [{ secret, program: ending.turn.program, order: orderOf(ending.sinceMs) }];
  });
  return Promise.all(orders)
    .catch((error: unknown) => postpone(hub, 'the hub cannot order a re-encryption', entry.id, error))
    .then((all) => field('reencrypt', all.flat()));
}
