/** Finds the versions that a host proves in the body of its heartbeat. A proof is no credential, so a wrong one refuses nothing. */

import type { IncomingMessage } from 'node:http';
import { type HeartbeatBody, routes } from '@rollcall/protocol';
import type { AuthenticatedHost } from '../../access/authentication/authenticate.ts';
import { field, type ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { recordClaimedVersion } from '../../fleet/liveness/used-versions.ts';
import type { Caches, Using } from '../../hub.ts';
import { heldAssignmentOf, versionIn } from '../../secrets/assignments/value-digests.ts';
import { recordTokenUse } from '../../secrets/evidence/record-uses.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';

/** Each note rewrites the host's list of used versions. */
const DISABLED_NOTED = 4;

/** Adds the proven versions to the tokens of the sender, and records them as uses. */
export function withProvenTokens(
  hub: Using<'evidence'>,
  sender: AuthenticatedHost,
  { proofs }: HeartbeatBody,
  request: IncomingMessage,
): AuthenticatedHost {
  if (proofs === undefined || proofs.length === 0) return sender;
  const tokens = [...sender.tokens];
  const seen = new Set(tokens.map(({ secret }) => secret));
  let disabled = 0;
  for (const { secret, version, digest } of proofs) {
    if (secret === MASTER || seen.has(secret)) continue;
    seen.add(secret);
    if (versionIn(hub, sender, secret, digest, [version]) === null) continue;
    const token = hub.secrets.acceptedToken(secret, version);
    if (token !== undefined) {
      tokens.push(token);
      recordTokenUse(hub, sender, token, request, routes.heartbeat.path);
    } else if (disabled++ < DISABLED_NOTED) {
      const address = request.socket.remoteAddress ?? '';
      recordClaimedVersion(hub, sender.entry.id, { secret, version }, { address, isTokenOnly: false });
    }
  }
  return { ...sender, tokens };
}

const READS_PROOFS = field('readsProofs', true);

export function answerProofs({ secrets }: Caches, { sender: { entry }, body }: ReceivedHeartbeat): string {
  if (body.proofs === undefined) return '';
  const issued = entry.assignments.filter(
    ({ secret }) => kindOfSecret(secrets, secret).isCheckedElsewhere && heldAssignmentOf(entry, secret),
  );
  return (
    READS_PROOFS +
    field(
      'issued',
      issued.map(({ secret }) => secret),
    )
  );
}
