/** The configured sockets of the Workload API. */

import type { Log } from '@rollcall/core/ports';
import { LISTENER_IDENTITY, type WorkloadSocketConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { findIdentity } from '../../identities/held-identities.ts';
import type { Jwts } from '../../identities/jwts.ts';
import { peerChecksOf } from '../../identities/peer-checks.ts';
import { rootsForPrograms } from '../../identities/trust-bundle.ts';
import { verifyJwt } from '../../identities/verify-jwt.ts';
import type { Served } from '../../identities/workload-api.ts';
import type { AgentState } from '../../state/agent-state.ts';
import { keepSockets, type Sockets } from '../sockets/keep-sockets.ts';

export function createWorkloadSockets(
  configured: readonly WorkloadSocketConfig[],
  state: () => AgentState,
  log: Log,
  fetchJwt: Jwts['fetch'],
): Sockets {
  const clock = createSystemClock();
  async function serve(config: WorkloadSocketConfig): Promise<Sockets> {
    const { socket, identity } = config;
    const served = (): Served => {
      const { durable } = state();
      return {
        held: findIdentity(state(), identity),
        trustDomain: durable.trustDomain,
        bundle: rootsForPrograms(durable),
        checks: durable.revocations && peerChecksOf(durable.revocations),
        fetchJwt: identity === LISTENER_IDENTITY ? undefined : (audience) => fetchJwt(identity, audience),
        verifyJwt: (token, audience) => verifyJwt(durable, { token, audience, nowMs: clock.now() }),
      };
    };
    // Imported here, so that an agent without the Workload API spends no memory on HTTP/2.
    const { serveWorkloads } = await import('./workload-server.ts');
    const server = await serveWorkloads(config, served, { clock, log });
    log.info('serving the Workload API', { socket, identity });
    return { ...server, problems: () => (served().held === 'unassigned' ? ['identity_not_assigned'] : []) };
  }
  return keepSockets(configured, serve, 'workload_socket_failed', log);
}
