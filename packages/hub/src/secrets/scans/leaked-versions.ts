/**
 * Lets scans find copies of leaked versions whose values the hub has destroyed. The hub keeps a fingerprint of such a
 * version, and sends it to hosts with each scan request. This file also tells operators which leaked versions a scan
 * could not search for.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import type { Fingerprint } from '@rollcall/core/internal/fingerprints';
import { limits } from '@rollcall/core/limits';
import type { ScanAnswer, ScanReport } from '@rollcall/protocol';
import { field, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Caches } from '../../hub.ts';
import { hasToken } from '../assignments/assignment-entries.ts';
import { listRotationsOf } from '../rotation/rotations.ts';
import { fingerprintKeyOf } from '../versions/leaked-tokens.ts';

type HostFingerprint = Fingerprint & { readonly secret: string; readonly version: number };

/**
 * Returns the `leaked` field that accompanies a scan request in a heartbeat response, as a JSON fragment. Returns an
 * empty string if there are no fingerprints to send to this host.
 */
export function sendFingerprints(hub: Caches, { sender, isFollowed }: RecordedHeartbeat): string {
  const fingerprints = isFollowed ? listFingerprints(hub, sender.entry).slice(0, limits.fingerprintsPerHost) : [];
  if (fingerprints.length === 0) return '';
  return field('leaked', { key: encodeBase64url(fingerprintKeyOf(hub.vault)), fingerprints });
}

/**
 * Returns the fingerprints of the destroyed leaked versions of the host's secrets. Hosts search for other versions by
 * their values. The latest leak of each secret comes first, because the list may be truncated.
 */
function listFingerprints(hub: Caches, host: HostEntry): HostFingerprint[] {
  const ranked = [...hub.secrets.leaked()].flatMap(([secret, tokens]) =>
    hasToken(host, secret)
      ? tokens.flatMap(({ version, fingerprint }, rank) =>
          fingerprint && isDestroyed(hub, secret, version) ? { rank, one: { secret, version, ...fingerprint } } : [],
        )
      : [],
  );
  return ranked.sort((a, b) => a.rank - b.rank).map(({ one }) => one);
}

function isDestroyed({ secrets }: Caches, secret: string, wanted: number): boolean {
  return secrets.versions(secret).some(({ version, state }) => version === wanted && state === 'destroyed');
}

/**
 * Returns the leaked versions that this scan did not search for, because the agent is too old, or because the list of
 * fingerprints was truncated or has grown since. Returns `{}` if there are none.
 */
export function showUnsearchedLeaks(
  hub: Caches,
  host: HostEntry,
  secret: string,
  report: ScanReport | undefined,
): { unsearchedLeaks?: number[] } {
  if (report === undefined || !hub.secrets.leaked().has(secret)) return {};
  const all = listFingerprints(hub, host);
  const sent = Math.min(all.length, limits.fingerprintsPerHost);
  const unsearched = all.slice((report.fingerprints ?? 0) >= sent ? sent : 0).filter((one) => one.secret === secret);
  return unsearched.length === 0 ? {} : { unsearchedLeaks: unsearched.map(({ version }) => version) };
}

/** Returns the leaked versions that no scan can find, because they are destroyed and have no fingerprint, or `{}`. */
export async function showUnsearchable(hub: Caches, secret: string): Promise<Pick<ScanAnswer, 'unsearchable'>> {
  const stored = hub.secrets.leaked().get(secret) ?? [];
  const leaks = (await listRotationsOf(hub.db, hub.vault, secret)).filter(({ reason }) => reason === 'leak');
  const leaked = new Set([...leaks.map(({ from }) => from), ...stored.map(({ version }) => version)]);
  const unsearchable = [...leaked]
    .filter((version) => isDestroyed(hub, secret, version))
    .sort((a, b) => a - b)
    .flatMap((version): NonNullable<ScanAnswer['unsearchable']> => {
      const token = stored.find((one) => one.version === version);
      if (token === undefined) return [{ version, reason: 'no_fingerprint' }];
      return token.fingerprint === undefined ? [{ version, reason: 'too_short' }] : [];
    });
  return unsearchable.length === 0 ? {} : { unsearchable };
}
