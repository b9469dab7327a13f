/**
 * A rollback moves programs back and watches for callers in one phase. A program that waits for its restart still uses
 * the withdrawn version, and must not pass for a forgotten caller that needs a person.
 */
import type { Blocker, BlockerCode } from '../model/blocker.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';

const RETURNING: ReadonlySet<BlockerCode> = new Set([
  'restart_waiting',
  'token_file_not_reloaded',
  'token_file_outdated',
]);
const USES: ReadonlySet<BlockerCode> = new Set(['old_login_connected', 'old_version_used']);

/** Leaves out the uses while a program is on its way back. That program's own blocker holds the phase meanwhile. */
export function withoutReturningCallers(
  blockers: readonly Blocker[],
  { phase, reason }: Pick<Rotation, 'phase' | 'reason'>,
): readonly Blocker[] {
  // A rehearsal calls nobody, and makes findings of what remains after its timeout.
  if (phase !== 'reverting' || reason === 'rehearsal') return blockers;
  const isReturning = blockers.some((one) => RETURNING.has(one.code) && !needsFix(one));
  return isReturning ? blockers.filter(({ code }) => !USES.has(code)) : blockers;
}
