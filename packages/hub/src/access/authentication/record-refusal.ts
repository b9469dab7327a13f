/** Remembers why the hub refused requests in a host's name, for operators. Writes nothing to the database. */
import type { Socket } from 'node:net';
import { type AuthMethod, explainRefusal, isAccepted, judgeClientCertificate } from '@rollcall/core/auth-methods';
import { createEntry, statusOf } from '../../fleet/registry/registry.ts';
import { type AuthHub, findEntry } from './authenticate.ts';
import type { Claim } from './claim.ts';
import { knownCertificate } from './client-certificate.ts';

/** Takes the refusals of unknown hosts, so that the response time does not show whether a host exists. */
const UNKNOWN = createEntry('');

export function recordRefusal(hub: AuthHub, claim: Claim, socket: Socket, hasDisabledToken: boolean): void {
  const { registry, authorities, clock } = hub;
  const atMs = clock.now();
  const presented = knownCertificate(socket);
  const entry = findEntry(hub, claim) ?? registry.get(claim.host ?? presented?.host ?? '') ?? UNKNOWN;
  const certificate = presented?.host === entry.id ? presented : null;
  const tokenMethod = claim.kind === 'certificate' ? 'mtls' : claim.kind === 'shared' ? 'shared-token' : 'host-token';
  const authMethod = certificate === null ? tokenMethod : 'mtls';
  const isDenied = (method: AuthMethod) => !isAccepted(method, registry.fleetAuthMethods, entry.authMethods);
  const reason = explainRefusal({
    status: statusOf(entry),
    hasDisabledToken,
    certificate: certificate && judgeClientCertificate(certificate, entry, authorities.trusted, atMs),
    isDenied: isDenied(authMethod) && isDenied(tokenMethod),
  });
  const count = (entry.refusals.find((earlier) => earlier.reason === reason)?.count ?? 0) + 1;
  const others = entry.refusals.filter((earlier) => earlier.reason !== reason);
  entry.refusals = [{ reason, count, atMs, authMethod, address: socket.remoteAddress ?? '' }, ...others];
}
