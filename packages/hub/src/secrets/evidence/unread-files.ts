/** Lists the managed files that got the new version of a rotation, and that no process is known to have read since. */
import type { Phase, Rotation } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import { filterBySecret } from '../../database/by-secret.ts';
import type { Using } from '../../hub.ts';

const AFTER_SWITCH: readonly Phase[] = ['switch', 'observe', 'disable', 'done'];

/** Returns the field for `rotation status`, from the latest reports. It is absent if there is no such file. */
export function showUnreadFiles(
  { registry, reports }: Using<'evidence'>,
  { secret, phase, to }: Rotation,
): Pick<RotationStatus, 'unreadFiles'> {
  if (!AFTER_SWITCH.includes(phase)) return {};
  const unreadFiles = [...registry.entries()]
    .filter(({ status }) => status === 'active')
    .flatMap(({ id: host, incarnation }) =>
      filterBySecret(reports.of(host, incarnation).tokenFiles, secret).flatMap(({ name, path = name, holds, reads }) =>
        holds === to && reads !== undefined ? { host, path, reads } : [],
      ),
    );
  return unreadFiles.length === 0 ? {} : { unreadFiles };
}
