/** Hands the host's certificates and JWTs to its programs, in token files and through the Workload API. */

import { addAbortListener } from 'node:events';
import type { Clock } from '@rollcall/core/ports';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { requestJwt } from '../../hub/request-jwt.ts';
import { createJwts, type JwtPorts, type Jwts } from '../../identities/jwts.ts';
import { watchServedCertificates } from '../../identities/served-certificates.ts';
import { joinReports, plainReport } from '../../reports/reports.ts';
import { createTlsTransport } from '../hub/tls-transport.ts';
import { readServedCertificate } from '../identities/read-served-certificate.ts';
import { createWorkloadSockets } from '../identities/workload-sockets.ts';
import type { Context, Part } from './context.ts';
import type { Dependents } from './token-part.ts';

export interface IdentityPart extends Part {
  readonly problems: ReturnType<typeof createWorkloadSockets>['problems'];
}

export function startIdentityPart(
  { options, clock, log, state, ending }: Context,
  { configured, tokenFiles }: Dependents,
): IdentityPart {
  const { workloadApi: sockets = [] } = options;
  const holdIdentities = (): void => tokenFiles.holdIdentities(jwts.findIdentity);
  const jwts = createSystemJwts({ clock, log, state, tokenFiles: configured, onIssued: holdIdentities }, ending);
  const workloads = createWorkloadSockets(sockets, state, log, jwts.fetch);
  const checksJwts = (): boolean => sockets.length > 0 || configured().some((file) => file.allowedIdentities);
  return {
    problems: () => [...workloads.problems(), ...jwts.problems()],
    reports: joinReports(
      plainReport(() => (checksJwts() ? { revocations: 0 } : {})),
      watchServedCertificates({
        clock,
        state,
        tokenFiles: configured,
        sockets,
        read: (probe) => readServedCertificate(probe, ending),
      }),
    ),
    update() {
      jwts.update();
      holdIdentities();
      workloads.update();
    },
    close: () => workloads.close(),
  };
}

/** Connects the agent's JWT-SVIDs to the hub, over a connection of their own. */
function createSystemJwts(
  ports: Omit<JwtPorts, 'random' | 'request'> & { readonly clock: Clock },
  ending: AbortSignal,
): Jwts {
  const transport = createTlsTransport({ clock: ports.clock, log: ports.log });
  addAbortListener(ending, () => transport.close());
  const request: JwtPorts['request'] = (asked) => requestJwt(transport, ports.state(), asked, ending);
  return createJwts({ ...ports, random: systemRandom, request });
}
