/** The hub accepts exactly the requests that have a valid client certificate, or a bearer while host tokens are enabled. */
import { isValidThroughout } from '../invariants/containment.ts';
import { assertThat, type Check, type Handling } from '../invariants/invariant.ts';
import type { World } from '../world.ts';
import { type CertificateLedger, HOST_TOKENS } from './ledger.ts';

export function requestChecks(ledger: CertificateLedger): Check {
  return {
    // The hub stores liveness in batches, so a crash loses the last heartbeats.
    onHubStarted: (_world, { registry }) => {
      for (const [host, { atMs }] of ledger.heard)
        ledger.heard.set(host, { atMs, hubMs: Math.max(0, registry.get(host)?.lastSeenAt ?? 0) });
    },
    onAnswered: (world, handling, { status }) => {
      const { request, host, nowMs, hubNowMs } = handling;
      if (host === undefined || (request.path !== '/v1/heartbeat' && request.path !== '/v1/whoami')) return;
      if (status === 401) checkRefusal(world, ledger, handling, host);
      if (status !== 200) return;
      checkAcceptance(world, ledger, handling);
      if (request.from === host) ledger.heard.set(host, { atMs: nowMs, hubMs: hubNowMs });
    },
  };
}

function checkAcceptance(world: World, ledger: CertificateLedger, handling: Handling): void {
  const { host, bearer, nowMs, hubNowMs } = handling;
  const wasTrue = (fact: string) => ledger.wasTrue(fact, nowMs - world.cacheAgeMs);
  if (bearer !== undefined && wasTrue(HOST_TOKENS)) return;
  const flaw = findFlaw(ledger, handling, wasTrue, Math.min(hubNowMs, world.hub.time?.now() ?? hubNowMs));
  assertThat(flaw === undefined, 'revoked at the hub', () => `${host} was accepted, but its certificate is ${flaw}`);
  if (!wasTrue(HOST_TOKENS)) world.coverage.note('a host was accepted while host tokens were disabled');
}

function checkRefusal(world: World, ledger: CertificateLedger, handling: Handling, host: string): void {
  const { request, bearer, nowMs, hubNowMs } = handling;
  const holds = (fact: string) => ledger.holds(fact, nowMs);
  const flaw = findFlaw(ledger, handling, holds, Math.max(hubNowMs, world.hub.time?.now() ?? 0));
  if (flaw !== undefined) world.coverage.note(`a certificate was refused: ${flaw}`);
  const hasBearer = request.headers['authorization'] !== undefined;
  if (hasBearer && (bearer === undefined || !isValidThroughout(world, handling, host, bearer))) return;
  const isValid = flaw === undefined || (hasBearer && holds(HOST_TOKENS) && flaw !== 'of another host');
  assertThat(
    !isValid,
    'containment',
    () => `${host} was refused with valid credentials (certificate: ${flaw ?? 'valid'})`,
  );
}

function findFlaw(
  ledger: CertificateLedger,
  { request, host }: Handling,
  isTrue: (fact: string) => boolean,
  hubMs: number,
) {
  const certificate = ledger.find(request.certificate);
  if (certificate === undefined) return 'missing';
  if (certificate.use !== 'client') return 'not for clients';
  if (certificate.host !== host) return 'of another host';
  if (!isTrue(`${host} is active as ${certificate.incarnation}`)) return 'revoked';
  if (!isTrue(`${certificate.issuer.version} is trusted`)) return 'of a removed authority';
  return hubMs < certificate.not_after ? undefined : 'expired';
}
