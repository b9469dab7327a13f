/** Gives hosts the fingerprints of leaked versions, and tells operators which of those versions a scan has left out. */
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

/** Returns the part of a response that goes with a request for a scan. It is empty unless a secret of the host has leaked. */
export function sendFingerprints(hub: Caches, { sender, isFollowed }: RecordedHeartbeat): string {
  const fingerprints = isFollowed ? listFingerprints(hub, sender.entry).slice(0, limits.fingerprintsPerHost) : [];
  if (fingerprints.length === 0) return '';
  return field('leaked', { key: encodeBase64url(fingerprintKeyOf(hub.vault)), fingerprints });
}

/** The latest leak of each secret comes first, because the list may be cut. Hosts search for other versions by their values. */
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

/** Returns the leaked versions for which this search did not look, because the agent is old or the list was cut or has grown. */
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

/** Returns the leaked versions that are destroyed and have no fingerprint. */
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
