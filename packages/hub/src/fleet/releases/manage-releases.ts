/**
 * The operations behind `rollcall release`. A release is a signed agent executable for one version and platform, which
 * the hub stores in pieces. A *rollout* asks all or some hosts to upgrade to one version: the hub offers it in
 * heartbeat responses, and agents then download it piece by piece. At most one rollout runs at a time.
 */

import { encodeBase64url, encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { parseManifest, type ReleaseName } from '@rollcall/core/release';
import type { ReleasePiece, ReleaseStatus, RolloutBody } from '@rollcall/protocol';
import { type Actor, type AuditEntry, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { tooMany } from '../../http/anonymous-limit.ts';
import type { Basics, Using } from '../../hub.ts';
import { field, type Part, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';
import {
  addPiece,
  beginUpload,
  completeUpload,
  deleteRelease,
  listReleases,
  readReleasePiece,
  verifyUpload,
} from './release-rows.ts';
import { rolloutRecord } from './rollout.ts';

/**
 * Stores one piece of an upload, and returns whether the release is now complete. Pieces must arrive in order, but can
 * go to any replica. The last piece triggers a check of the digest. Throws `release_invalid` if the piece does not
 * belong to the running upload, or if the data is incomplete or wrong.
 */
export async function uploadRelease(hub: Basics, piece: ReleasePiece, actor: Actor): Promise<boolean> {
  const manifest = parseManifest(piece.manifest);
  const { version, platform, sha256 } = manifest;
  const data = Buffer.from(piece.data, 'base64url');
  const id = await transact(hub.db, async (tx) => {
    if (piece.offset === 0) await beginUpload(tx, encodeHex(hub.random(8)), manifest);
    return addPiece(tx, manifest, piece.offset, data);
  });
  if (piece.offset + data.length < manifest.packedBytes) return false;
  await verifyUpload(hub.db, id, manifest);
  await commit(hub, { actor, action: 'release.added', target: version, details: { platform, sha256 } }, (tx) =>
    completeUpload(tx, id, manifest),
  );
  return true;
}

/**
 * Deletes a version for all platforms, stops its rollout if one is running, and returns the deleted releases. Throws
 * `release_unknown` if the hub has no such version.
 */
export async function removeRelease(hub: Using<'releases'>, version: string, actor: Actor): Promise<ReleaseName[]> {
  const files = await findRelease(hub, version);
  if ((await readRollout(hub))?.version === version) await stopRollout(hub, actor);
  await commit(hub, { actor, action: 'release.removed', target: version }, (tx) => deleteRelease(tx, version));
  return files;
}

/**
 * Starts a rollout to `hosts`, or to all hosts if that is `null`, and replaces any running rollout. Throws
 * `release_unknown` or `host_unknown`.
 */
export async function startRollout(
  hub: Using<'releases'>,
  { version, hosts }: RolloutBody,
  actor: Actor,
): Promise<RolloutBody> {
  await findRelease(hub, version);
  const unknown = hosts?.find((host) => hub.registry.get(host) === undefined);
  if (unknown !== undefined) throw new RollcallError('host_unknown', { host: unknown });
  const stored = { id: encodeHex(hub.random(8)), version, hosts };
  await commit(hub, { actor, action: 'release.rollout_started', target: version, details: { hosts } }, (tx) =>
    rolloutRecord.write(tx, hub.vault, stored),
  );
  await hub.releases.reload();
  return { version, hosts };
}

/** Stops the running rollout and returns it, or returns `null` if there was none. */
export async function stopRollout(hub: Using<'releases'>, actor: Actor): Promise<RolloutBody | null> {
  const stopped = await readRollout(hub);
  if (stopped === null) return null;
  await commit(hub, { actor, action: 'release.rollout_stopped', target: stopped.version }, (tx) =>
    rolloutRecord.delete(tx),
  );
  await hub.releases.reload();
  return stopped;
}

/** Returns the running rollout, the stored releases, and each host's agent version and problem with this rollout. */
export async function showReleases(hub: Using<'releases'>): Promise<ReleaseStatus> {
  const shown = await readRollout(hub);
  const { rollout } = hub.releases;
  const hosts: ReleaseStatus['hosts'] = [];
  await hub.registry.visitAll(hub.db, ({ id, agentVersion, upgrade }) => {
    const problem = upgrade !== undefined && upgrade.rollout === rollout?.stored.id ? upgrade.problem : null;
    hosts.push({ host: id, version: agentVersion, problem });
  });
  return { rollout: shown, releases: await listReleases(hub.db), hosts };
}

/**
 * Returns the piece of a release that starts at `offset`. Throws `release_unknown` unless the running rollout asks this
 * host to run this version, so stopping a rollout also stops its downloads. Throws a rate limit error if all download
 * slots are in use.
 */
export async function downloadRelease(
  hub: Using<'releases'>,
  host: string,
  name: ReleaseName,
  offset: number,
): Promise<ReleasePiece> {
  await hub.releases.reload();
  const { rollout } = hub.releases;
  if (rollout?.stored.version !== name.version || !rollout.includes(host)) throw new RollcallError('release_unknown');
  if (!rollout.takeSlot(host, hub.clock.monotonic())) throw tooMany(limits.answerTimeoutMs);
  let hasMore = false;
  try {
    const { manifest, data } = await readReleasePiece(hub.db, name, offset);
    hasMore = offset + data.length < manifest.packedBytes;
    return { manifest, offset, data: encodeBase64url(data) };
  } finally {
    if (!hasMore) rollout.freeSlot(host);
  }
}

async function readRollout({ releases }: Using<'releases'>): Promise<RolloutBody | null> {
  await releases.reload();
  const { rollout } = releases;
  return rollout === undefined ? null : { version: rollout.stored.version, hosts: rollout.stored.hosts };
}

async function findRelease({ db }: Basics, version: string): Promise<ReleaseName[]> {
  const files = (await listReleases(db)).filter((name) => name.version === version);
  if (files.length === 0) throw new RollcallError('release_unknown');
  return files;
}

/** Runs `write` and appends the audit record in one transaction. */
function commit(
  hub: Basics,
  entry: Omit<AuditEntry, 'at' | 'outcome'>,
  write: (tx: Tx) => Promise<void>,
): Promise<void> {
  return transact(hub.db, async (tx) => {
    await write(tx);
    await appendAudit(tx, { ...entry, at: hub.clock.now(), outcome: 'done' });
  });
}

/**
 * Returns the JSON text of the `upgrade` field for a heartbeat response, or an empty string if there is nothing to
 * offer. Offers nothing while the trust record has a problem, or to an agent instance that the hub does not track.
 */
export function offerUpgrade(
  { releases, trust }: Using<'releases'>,
  { sender, body, time, isFollowed }: RecordedHeartbeat,
): Part {
  // A restored database may contain a rollout that was stopped since, and hosts cannot undo an upgrade.
  if (!isFollowed || trust.problem !== null) return '';
  return field('upgrade', releases.rollout?.offer(sender.entry.id, body.agent.version, time.monotonicMs));
}
