/**
 * `GET /v1/whoami`: returns the identity that the credentials of a request prove. The hub also sends its probes to this
 * route.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { AuthMethod } from '@rollcall/core/auth-methods';
import { routes } from '@rollcall/protocol';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { seeHostToken } from '../../access/host-tokens/see-host-token.ts';
import type { Using } from '../../hub.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';

interface WhoAmI {
  authMethod: AuthMethod;
  host: string | null;
  declaredHost: string | null;
}

/** Throws `unauthenticated`, or `unavailable` when the hub cannot tell. */
export async function whoAmI(hub: Using<'evidence'>, request: IncomingMessage): Promise<WhoAmI> {
  const isProbe = isMarked(request.headers['x-rollcall-probe'], hub.probes.mark);
  const sender = isProbe
    ? await authenticate(hub, request, 'probe')
    : await authenticateAndNote(hub, request, routes.whoAmI.path);
  const { authMethod } = sender;
  if (authMethod === 'shared-token') return { authMethod, host: null, declaredHost: sender.declaredHost };
  await seeHostToken(hub, sender);
  return { authMethod, host: sender.entry.id, declaredHost: null };
}

/**
 * An attacker who could guess the mark could use an old token without being recorded, so the comparison takes constant
 * time.
 */
function isMarked(presented: string | string[] | undefined, mark: string): boolean {
  const digest = (text: string) => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(typeof presented === 'string' ? presented : ''), digest(mark));
}
