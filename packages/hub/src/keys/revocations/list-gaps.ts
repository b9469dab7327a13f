/** Tells operators when the revocation list may lack certificates: it is full, or a restore has lost their serials. */
import { encodeHex } from '@rollcall/core/bytes';
import type { HubCheck } from '@rollcall/core/rotation';
import { countOf } from '@rollcall/core/wording';
import { findMeta, writeMeta } from '../../database/meta.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';

/** Only a warning, because an unready hub could deliver no list at all. */
export function checkRevocationList({ revocations: { list } }: Caches): HubCheck {
  const hint = `The revocation list is full, so services still accept ${countOf(list.omitted, 'revoked certificate')}. Run \`rollcall identity revocations\`.`;
  return { code: 'revocation_list', ok: list.omitted === 0, hint, isWarning: true };
}

export function recordLostCertificates(hub: Basics, tx: Tx): Promise<void> {
  return writeMeta(tx, hub.vault, 'lost_certificates_until', String(latestExpiryMs(hub)));
}

export async function describeLostCertificates(hub: Caches): Promise<{ incompleteUntil?: string }> {
  const untilMs = await readLostUntilMs(hub, hub.db);
  return untilMs === undefined ? {} : { incompleteUntil: toTime(untilMs) };
}

/** For a host that is locked out. Applies to every host, because none can prove that it has shown all its certificates. */
export async function warnOfLostCertificates(hub: Caches, db: Db): Promise<{ lostCertificatesUntil?: string }> {
  const wasRestored = hub.epoch > 1 || hub.trust.problem !== null;
  const untilMs = wasRestored ? await readLostUntilMs(hub, db) : undefined;
  return untilMs === undefined ? {} : { lostCertificatesUntil: toTime(untilMs) };
}

async function readLostUntilMs(hub: Caches, db: Db): Promise<number | undefined> {
  if (hub.trust.problem !== null) return latestExpiryMs(hub);
  // A damaged row must not keep an operator from evicting a host.
  const stored = await awaitOrUnreadable(findMeta(db, hub.vault, 'lost_certificates_until'));
  const untilMs = stored === 'unreadable' ? latestExpiryMs(hub) : Number(stored ?? 0);
  return untilMs > hub.clock.now() && !isRestoredRootReplaced(hub) ? untilMs : undefined;
}

function latestExpiryMs({ clock, settings }: Basics): number {
  // The hub's own time may be that of the backup.
  return Math.ceil(Math.max(clock.now(), clock.wallTime().nowMs) + settings.certificateLifetimeMs);
}

/** A new intermediate is not enough, because programs accept the former one for as long as they trust its root. */
export function isRestoredRootReplaced(hub: Caches): boolean {
  const { roots, issuers = [] } = hub.revocations.list.recovery ?? {};
  if (roots === undefined || issuers.length > 0 || hub.trust.problem !== null) return false;
  const trusted = listRootIds(hub);
  return trusted.length > 0 && trusted.every((id) => !roots.includes(id));
}

export function listRootIds({ authorities }: Caches): string[] {
  return authorities.trusted.map(({ root }) => encodeHex(root.spkiSha256));
}
