/** Takes a version out of a token file, so that the agent cannot miss the process that gets it. */

import { RollcallError } from '@rollcall/core/errors';
import { chooseToken, holdingOfToken } from '../../credentials/choose-token.ts';
import type { Credential } from '../../credentials/environment.ts';
import type { RunSecret } from '../../plan.ts';
import { type HeldClaims, openClaims } from './claim-locks.ts';
import { readTokens } from './usable-files.ts';

export interface HeldCredential extends Credential {
  readonly claims: HeldClaims;
}

export function takeCredential(of: RunSecret, preferred: number | undefined = of.pinned): HeldCredential {
  const claims = openClaims(of);
  let claimed: number | undefined;
  // The agent lists the claims after it has written the file. So a claim is safe once the file is unchanged after it.
  for (;;) {
    const tokens = readTokens(of);
    const chosen = chooseToken(tokens, preferred);
    if (chosen === undefined) {
      claims.close();
      if (tokens === undefined || of.acceptPath !== undefined) throw unreadableError(of);
      throw new RollcallError('run_secret_withdrawn', { secret: of.secret });
    }
    if (of.pinned !== undefined && chosen.version !== of.pinned) {
      claims.close();
      throw new RollcallError('run_version_missing', { secret: of.secret, version: of.pinned });
    }
    if (holdingOfToken(chosen) === claimed) return { ...of, ...chosen, list: tokens?.list, claims };
    claimed = holdingOfToken(chosen);
    claims.set([{ kind: 'holds', version: claimed, id: process.pid }]);
  }
}

export function unreadableError({ secret, path, acceptPath }: RunSecret): RollcallError {
  return acceptPath === undefined
    ? new RollcallError('run_secret_missing', { secret })
    : new RollcallError('run_mount_unusable', { file: `${path}, ${acceptPath}` });
}
