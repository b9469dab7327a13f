/** Tells an agent whether it may repair a store, and how to recognize retired versions there. */
import { encodeBase64url } from '@rollcall/core/bytes';
import { classifyAssignment, isRunning, stayingVersion } from '@rollcall/core/rotation';
import type { HeartbeatAnswer } from '@rollcall/protocol';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Using } from '../../hub.ts';
import { assignmentOf, hasToken } from '../../secrets/assignments/assignment-entries.ts';
import { gapOf, isAheadOfRotation } from '../../secrets/assignments/hosts-ahead.ts';
import { listRetired, retiredKeyOf } from '../../secrets/versions/retired-tokens.ts';
import { listVersions, MASTER, readSecret } from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';

type Answer = NonNullable<HeartbeatAnswer['stores']>[number];

/** An agent asks only after it has found an unexpected value, so the hub needs no cache. */
export function answerStores(hub: Using<'evidence'>, heartbeat: RecordedHeartbeat): Part {
  if (heartbeat.body.stores === undefined) return '';
  const answers = [...new Set(heartbeat.body.stores)].map((secret) =>
    answer(hub, heartbeat, secret).catch((error: unknown): Answer => {
      postpone(hub, 'the hub cannot list retired versions', heartbeat.sender.entry.id, error);
      return { secret, isCurrent: false };
    }),
  );
  return Promise.all(answers).then((all) => field('stores', all));
}

async function answer(
  hub: Using<'evidence'>,
  { sender: { entry }, body, isFollowed }: RecordedHeartbeat,
  secret: string,
): Promise<Answer> {
  const { db, vault } = hub;
  const isHolder = isFollowed && secret !== MASTER && hasToken(entry, secret);
  const wanted = isHolder ? assignmentOf(entry, secret)?.wanted : undefined;
  const isApplied = wanted !== undefined && classifyAssignment(body.held[secret], wanted) === 'current';
  if (!isApplied || (await mayBeBehind(hub, secret))) return { secret, isCurrent: false };
  const rotation = hub.secrets.rotation(secret);
  // The response is not sealed. A digest would let its reader guess a weak token that can still be enabled again.
  const versions = (await readSecret(hub, db, secret)).weak ? [] : await listVersions(db, vault, secret);
  const named = [...wanted.accept, ...(wanted.refuse ?? [])];
  const disabled = versions.filter(({ state, version }) => state === 'disabled' && !named.includes(version));
  return {
    secret,
    isCurrent: true,
    ...(rotation && isRunning(rotation) && { target: stayingVersion(rotation) }),
    key: encodeBase64url(retiredKeyOf(vault, secret)),
    retired: await listRetired(db, vault, secret, disabled),
  };
}

/** After a restore, another host may have written a later state than the hub knows. */
async function mayBeBehind(hub: Using<'evidence'>, secret: string): Promise<boolean> {
  let isInDoubt = hub.trust.problem !== null;
  const rotation = hub.secrets.rotation(secret);
  const running = rotation && isRunning(rotation) ? rotation : null;
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    isInDoubt ||= gapOf(hub, entry, secret, running) !== null || isAheadOfRotation(hub, entry, secret, running);
  });
  return isInDoubt;
}
