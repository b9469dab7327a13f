/** Fetches the copies of the old token from a hub up to 0.3.0, whose blockers name only the first copy of each host. */
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { type RotationStatus, routes } from '@rollcall/protocol';
import { formatCopies } from '../output/copies.ts';
import { isOpen } from '../output/scan.ts';
import type { Context } from '../verb.ts';

/** The function resolves with the lines that replace the `copy_found` blockers, or with none if those say enough. */
export function createCopyList({ hub, view }: Context): (status: RotationStatus) => Promise<readonly string[]> {
  let last: { readonly key: string; readonly lines: readonly string[] } | undefined;
  return async ({ rotation: { secret }, blockers }) => {
    const found = blockers.filter(({ code }) => code === 'copy_found');
    if (found.every(({ more = 0, others }) => more === 0 || others !== undefined)) return [];
    const key = JSON.stringify(found.map(({ who, place, pid, more }) => [who, place, pid, more]));
    if (last?.key === key) return last.lines;
    // If this fails, the blockers themselves are shown.
    const scan = await hub()
      .call(routes.showScan, { params: { name: secret } })
      .catch(() => undefined);
    const versionOf = new Map(found.map(({ who, version }) => [who, version]));
    const copies = scan?.hosts.flatMap(({ host, copies }) =>
      copies
        .filter((copy) => copy.version === versionOf.get(host) && isOpen(copy, scan))
        .map((copy) => ({ ...copy, who: host, code: 'copy_found' })),
    );
    last = { key, lines: formatCopies(groupBlockers(copies ?? []), secret, view) };
    return last.lines;
  };
}
