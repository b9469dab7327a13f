/** Once a host has used its client certificate, a heartbeat without one cannot report for the host. */
import type { HeartbeatBody } from '@rollcall/protocol';
import { assertThat, type Check } from '../invariants/invariant.ts';
import { readJson } from '../machines/exchange.ts';
import type { CertificateLedger } from './ledger.ts';

export function reportChecks(ledger: CertificateLedger): Check {
  /** The incarnation in which each host has used its certificate. */
  const usesMtls = new Map<string, number>();
  return {
    // The hub stores liveness in batches, so a crash loses the last heartbeats.
    onHubStarted: () => usesMtls.clear(),
    onAnswered: (world, { request, host }, { status }) => {
      if (host === undefined || request.path !== '/v1/heartbeat' || status !== 200) return;
      const certificate = ledger.find(request.certificate);
      if (request.from === host && certificate?.host === host) usesMtls.set(host, certificate.incarnation);
      if (request.from !== 'attacker' || !ledger.holds(`${host} is active as ${usesMtls.get(host)}`)) return;
      world.coverage.note('a bearer reported for a host that uses mTLS');
      assertThat(
        world.hub.hub?.registry.get(host)?.instances.current?.instance !==
          (readJson(request.body) as HeartbeatBody).instance,
        'no trust from a bearer',
        () => `the hub believes a report without a certificate, although ${host} has used one`,
      );
    },
  };
}
