/** Lists the variables in which a database container has kept a password that a rotation has replaced. */
import type { Rotation } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import { filterBySecret } from '../../database/by-secret.ts';
import type { Using } from '../../hub.ts';

/**
 * Returns the field for `rotation status`, from the latest reports. It is absent if there is no such variable, and
 * during the switch, when a connected database may still be waiting for its restart.
 */
export function showStaleVariables(
  { registry, reports }: Using<'evidence'>,
  rotation: Rotation,
): Pick<RotationStatus, 'staleVariables'> {
  if (rotation.phase === 'switch') return {};
  const all = [...registry.entries()]
    .filter(({ status }) => status === 'active')
    .flatMap(({ id: host, incarnation }) =>
      filterBySecret(reports.of(host, incarnation).tokenFiles, rotation.secret)
        .flatMap(({ programs = [] }) => programs)
        .flatMap(({ staleVariables = [] }) => staleVariables.map((one) => ({ host, ...one }))),
    );
  // Each service of a project reports the same database.
  const staleVariables = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
  return staleVariables.length === 0 ? {} : { staleVariables };
}
