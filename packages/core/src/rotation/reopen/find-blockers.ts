/** What the rollback of a finished rotation waits for before callers return to the old version. */
import type { KindProfile } from '../../secret-kinds/profile.ts';
import type { Blocker } from '../model/blocker.ts';
import type { Participant, TokenFileState } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';
import { checkRequirements, type Requirement } from '../requirements/check-requirements.ts';
import { sortBlockers } from '../requirements/find-blockers.ts';
import { everyTokenFileReloaded, everyVerifierAcceptsBoth } from '../requirements/token-requirements.ts';

/** Lists who does not accept the old version yet. Always includes `return_pending`, so the phase cannot end in this step. */
export function findReenablingBlockers(
  { isSent }: Pick<KindProfile, 'isSent'>,
  rotation: Rotation,
  participants: readonly Participant[],
): readonly Blocker[] {
  const { secret, from, phaseStartedAtMs } = rotation;
  // A verifier that never learned the new version may be the reason for the rollback, so only the old version is tested.
  const everyVerifierAcceptsOld = everyVerifierAcceptsBoth({ ...rotation, to: from });
  // Every holder of a key reads what the others write.
  const reloaded = isSent ? everyPossibleVerifierReloaded(rotation) : everyTokenFileReloaded(rotation);
  return sortBlockers([
    ...checkRequirements(rotation, participants, [everyVerifierAcceptsOld, reloaded]),
    { who: secret, code: 'return_pending', version: from, sinceMs: phaseStartedAtMs },
  ]);
}

/** Whether callers may return now. */
export function mayCallersReturn({ pausedBecause }: Rotation, blockers: readonly Blocker[]): boolean {
  return pausedBecause === null && blockers.every(({ code }) => code === 'return_pending');
}

/**
 * Like `everyTokenFileReloaded`, but skips programs that only send the token, if they have failed or their host is offline.
 * The rejected version may be why they fail, and they must not delay the repair of the others.
 */
function everyPossibleVerifierReloaded(rotation: Rotation): Requirement<Participant> {
  const reloaded = everyTokenFileReloaded(rotation);
  return {
    ...reloaded,
    findMissing: (host) => {
      const isAwaited = (file: TokenFileState): boolean =>
        file.checksTokens !== false || (host.fresh && !hasFailed(file));
      return reloaded.findMissing({ ...host, tokenFiles: host.tokenFiles?.filter(isAwaited) ?? null });
    },
  };
}

function hasFailed({ problem }: TokenFileState): boolean {
  return problem !== null && needsFix({ code: 'token_file_not_reloaded', problem });
}
