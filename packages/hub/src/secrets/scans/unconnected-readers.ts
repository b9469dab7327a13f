/** The running programs of a host that would keep a version, as its last search has found them. */

import type { UnconnectedReader } from '@rollcall/core/internal/unverified';
import type { HostScan } from '@rollcall/core/rotation';
import type { ScanReport } from '@rollcall/protocol';
import type { Hub } from '../../hub.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { type DismissedCopy, findDismissed } from './dismissed-copies.ts';

interface Found {
  readonly copy: ScanReport['copies'][number];
  readonly reader: UnconnectedReader;
}

export function listUnconnected({ copies, hashes = [], suspects = [] }: ScanReport, secret: string): Found[] {
  return [...copies, ...hashes, ...suspects].flatMap((copy, at) => {
    if (copy.secret !== secret || copy.innerOf !== undefined) return [];
    const { version, pid, place, hash, readers = [] } = copy;
    // With a bare path, the advice would be a command that connects the file.
    const described = copy.mayBeData ? `${place} (which may be data)` : place;
    return readers
      .filter(({ isUnconnected }) => isUnconnected)
      .map(({ name, clue, file = pid === undefined ? described : undefined }) => ({
        copy,
        reader: { name, version, file, isGuess: (clue ?? hash) !== undefined, isListed: at < copies.length },
      }));
  });
}

export function showUnconnected(
  { secrets }: Pick<Hub, 'secrets'>,
  report: ScanReport,
  host: { readonly id: string; readonly hasService: boolean },
  secret: string,
  dismissed: readonly DismissedCopy[],
): Pick<HostScan, 'unconnected'> {
  const unconnected = listUnconnected(report, secret)
    .filter(({ copy }) => secrets.accepts(secret).includes(copy.version) && !findDismissed(dismissed, host.id, copy))
    // The system that checks an issued credential must have its hash.
    .filter(({ copy }) => copy.hash === undefined || !kindOfSecret(secrets, secret).isCheckedElsewhere)
    .filter(({ copy }) => !(host.hasService && hasEveryHash(report, copy, secrets.accepts(secret))))
    .map(({ reader }) => reader);
  return unconnected.length === 0 ? {} : { unconnected };
}

/**
 * The reload of a service can make its program save hashes, as Redis does. Such a file gets each version in accept.
 * A version with fewer hashes has missed one of the file's users.
 */
function hasEveryHash({ hashes = [], covered }: ScanReport, copy: Found['copy'], accepted: readonly number[]): boolean {
  // A bcrypt hash beyond the budget may be a further one of this version.
  if (copy.hash === undefined || (copy.hash !== 'sha256' && covered?.uncheckedHashes !== undefined)) return false;
  const enough = hashes.filter(
    ({ secret, place, times = 1 }) => secret === copy.secret && place === copy.place && times >= (copy.times ?? 1),
  );
  return accepted.every((version) => enough.some((one) => one.version === version));
}
