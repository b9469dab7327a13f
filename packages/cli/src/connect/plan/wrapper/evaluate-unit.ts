/** Decides whether `rollcall run` can wrap a unit. */
import { RollcallError } from '@rollcall/core/errors';
import { findWrapperObstacle } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Unit } from '../../find/read-unit.ts';

/** What keeps `rollcall run` from starting the unit's program. */
export function findObstacle({
  properties,
  commands,
  overriddenBy,
  owner,
}: Unit): { readonly reason: string; readonly hint?: string } | undefined {
  if (owner !== undefined) return { reason: 'it is a user unit' };
  if (overriddenBy !== undefined)
    return {
      reason: `${overriddenBy} would override the drop-in`,
      hint: 'Rename that file, so that it sorts before zz-rollcall.conf.',
    };
  const reason = findWrapperObstacle(properties, commands);
  return reason === undefined ? undefined : { reason };
}

/** `files` have its secrets, and `agentFlags` choose the agent in a suggested command. */
export function assertWrappable(unit: Unit, files: readonly string[], agentFlags: string): void {
  const first = files.length > 0 ? 'Connect it without a wrapper' : 'Keep its secret in a file, and connect both';
  const words = [unit.id, ...(files.length > 0 ? files : ['FILE'])].map(shellWord).join(' ');
  const instead = `${first}: \`rollcall service connect ${words}${agentFlags}\`.`;
  const { reason, hint = instead } = findObstacle(unit) ?? {};
  if (reason !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `\`rollcall run\` cannot start it, because ${reason}`,
      hint,
    });
}
