/**
 * Sends one request to the listener of a reachable host, at its registered address. The hub verifies the certificate
 * after the handshake, and sends nothing unless it belongs to this host's current incarnation. The client does not
 * reuse connections or follow redirects.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { judgeListenerCertificate } from '@rollcall/x509';
import { askListener, type ListenerRequest, type ListenerTimeouts } from '../../adapters/ask-listener.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import type { Tables } from '../../database/trust-row.ts';
import { findHost } from '../../fleet/hosts/host-rows.ts';
import type { Authorities } from '../../keys/authority/live-authorities.ts';
import { findCertificate } from '../../keys/certificates/certificates.ts';

export interface HostRequest extends ListenerRequest {
  /** The host that must answer. */
  readonly host: string;
}

interface HostAnswer {
  readonly status: number;
  readonly body: Uint8Array;
}

export interface HostClient {
  /**
   * Returns the response regardless of status. Rejects with `listener_unreachable`, `listener_timeout`,
   * `listener_untrusted` or `listener_answer_unusable`.
   */
  request(request: HostRequest): Promise<HostAnswer>;
}

interface ClientDeps extends Tables {
  readonly trust: TrustKeeper;
}

export function createHostClient(
  hub: ClientDeps & { readonly clock: HubClock; readonly authorities: Authorities },
  clock: Pick<Clock, 'after'>,
  timeouts: ListenerTimeouts = limits,
): HostClient {
  return {
    async request({ host, ...request }) {
      const verifyChain = (chain: readonly Uint8Array[]): Leaf => {
        const { roots: bundle, issuing } = hub.authorities;
        const { trustDomain } = issuing.authority;
        const { serial } = judgeListenerCertificate({ chain, bundle, trustDomain, host, nowMs: hub.clock.now() });
        return { serial, der: chain[0] ?? new Uint8Array() };
      };
      const verifyLeaf = (leaf: Leaf): Promise<void> => assertCurrentIncarnation(hub, host, leaf);
      const { status, body } = await askListener(request, { verifyChain, verifyLeaf }, clock, timeouts);
      return { status, body };
    },
  };
}

interface Leaf {
  readonly serial: string;
  readonly der: Uint8Array;
}

/**
 * Throws for a certificate of a former incarnation, or one that this hub has not recorded. It may belong to an attacker
 * even if its chain is valid.
 */
async function assertCurrentIncarnation({ db, vault, trust }: ClientDeps, id: string, leaf: Leaf): Promise<void> {
  const host = await findHost(db, vault, id);
  const certificate = await findCertificate(db, vault, leaf);
  if (certificate === undefined || certificate.host !== id)
    throw new RollcallError('listener_untrusted', { reason: 'not_on_record' });
  if (host?.status !== 'active') throw new RollcallError('listener_untrusted', { reason: 'host_not_active' });
  if (certificate.incarnation !== host.incarnation || host.incarnation < trust.lowestIncarnation(id))
    throw new RollcallError('listener_untrusted', { reason: 'former_incarnation' });
}
