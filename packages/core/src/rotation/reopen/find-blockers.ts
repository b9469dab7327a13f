/** What the rollback of a finished rotation waits for before callers return to the old version. */
import type { KindProfile } from '../../secret-kinds/profile.ts';
import { acceptsOneVersion } from '../evidence/checked-services.ts';
import { hostOfParticipant } from '../evidence/turnover.ts';
import type { Blocker } from '../model/blocker.ts';
import type { Participant, TokenFileState } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';
import { checkRequirements, type Requirement } from '../requirements/check-requirements.ts';
import { sortBlockers } from '../requirements/find-blockers.ts';
import { everyTokenFileReloaded, everyVerifierAcceptsBoth } from '../requirements/token-requirements.ts';

/**
 * Lists who does not accept the old version yet. Always includes `return_pending`, so the phase cannot end in this step.
 * `wasSupplied`: an operator has supplied the new value.
 */
export function findReenablingBlockers(
  { isSent }: Pick<KindProfile, 'isSent'>,
  rotation: Rotation,
  participants: readonly Participant[],
  wasSupplied: boolean,
): readonly Blocker[] {
  const { secret, from, phaseStartedAtMs } = rotation;
  // Every holder of a key reads what the others write.
  const reloaded = isSent ? everyPossibleVerifierReloaded(rotation, participants) : everyTokenFileReloaded(rotation);
  return sortBlockers([
    ...checkRequirements(rotation, participants, [everyVerifierAcceptsOld(rotation, wasSupplied), reloaded]),
    { who: secret, code: 'return_pending', version: from, sinceMs: phaseStartedAtMs },
  ]);
}

/** Whether callers may return now. */
export function mayCallersReturn({ pausedBecause }: Rotation, blockers: readonly Blocker[]): boolean {
  return pausedBecause === null && blockers.every(({ code }) => code === 'return_pending');
}

/** Tests only the old version, because a verifier that never learned the new one may be the reason for the rollback. */
function everyVerifierAcceptsOld(rotation: Rotation, wasSupplied: boolean): Requirement<Participant> {
  const { from } = rotation;
  const probed = everyVerifierAcceptsBoth({ ...rotation, to: from });
  return {
    ...probed,
    findMissing: (verifier) => {
      // An operator who knew the new value may have set it on the server, which then gets no version from Rollcall.
      const mayBeSetByHand = wasSupplied && verifier.check === 'one_version' && verifier.setCommand === undefined;
      if (mayBeSetByHand && !verifier.probe?.accepts.includes(from))
        return { code: 'old_version_not_restored', version: from };
      // Otherwise such a server gets the old version only when its host returns.
      if (acceptsOneVersion(verifier)) return null;
      // A check sends the older of two versions only to a server with a secondary, so a missing result is no rejection.
      const hasCheckPassed = verifier.check !== undefined && verifier.probe?.refuses.includes(from) === false;
      return hasCheckPassed ? null : probed.findMissing(verifier);
    },
  };
}

/**
 * Like `everyTokenFileReloaded`, but skips programs that only send the token, if they have failed or their host is offline.
 * The rejected version may be why they fail, and they must not delay the repair of the others. A paused program on the host of
 * a tested server is not skipped, because it may be that server, and would keep the new version.
 */
function everyPossibleVerifierReloaded(
  rotation: Rotation,
  participants: readonly Participant[],
): Requirement<Participant> {
  const reloaded = everyTokenFileReloaded(rotation);
  const withServer = new Set(
    participants.filter(({ kind }) => kind === 'service').map(({ id }) => hostOfParticipant(id)),
  );
  return {
    ...reloaded,
    findMissing: (host) => {
      const isAwaited = (file: TokenFileState): boolean =>
        file.checksTokens !== false ||
        file.hasSecondary === true ||
        (file.problem === 'service_paused' && withServer.has(host.id)) ||
        (host.fresh && !hasFailed(file));
      return reloaded.findMissing({ ...host, tokenFiles: host.tokenFiles?.filter(isAwaited) ?? null });
    },
  };
}

function hasFailed({ problem }: TokenFileState): boolean {
  return problem !== null && needsFix({ code: 'token_file_not_reloaded', problem });
}
