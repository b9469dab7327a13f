/** What a rotation of the authority depends on, but cannot see: the keys of outside verifiers, and unprobed servers. */
import { limits } from '../../limits.ts';
import type { RiskEvidence } from '../evidence/risks.ts';
import { markAccepted, type Unverified } from '../evidence/unverified.ts';
import { serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { AUTHORITY, type AuthorityHost, splitAuthorityHosts } from './authority.ts';

/** How often the SPIFFE bundle tells verifiers to fetch it. */
export const BUNDLE_REFRESH_MS = 300_000;
/** A verifier can miss two refreshes. */
export const PUBLISH_AHEAD_MS: number = 3 * BUNDLE_REFRESH_MS;

const WARNING = 'To make such items stop rotations of the authority, set `unverified: stop` on the hub.';

type Item = Pick<Unverified, 'who' | 'code' | 'untilMs'>;

/** Returns an item until verifiers have had time to fetch the new JWT key. `issuerEndsMs`: when the old intermediate expires. */
export function findRecentJwtKey(rotation: Rotation, issuerEndsMs: number, nowMs: number): Item | undefined {
  const { phase, reason, phaseStartedAtMs: sinceMs, terms } = rotation;
  if (phase !== 'accept' || reason === 'leak') return undefined;
  const untilMs = Math.min(
    sinceMs + PUBLISH_AHEAD_MS,
    // Hosts need the second half to replace their certificates.
    Math.floor((sinceMs + (terms.deadlineMs ?? Number.POSITIVE_INFINITY)) / 2),
    // From then on, the old intermediate issues nothing, and waiting would prolong an outage.
    issuerEndsMs - limits.hostCertificateMinLifetimeMs,
  );
  return nowMs < untilMs ? { who: AUTHORITY, code: 'jwt_key_recent', untilMs } : undefined;
}

/** Only on hosts with a valid outgoing certificate, because dropping its authority takes nothing from the others. */
export function findUnprobedServers(rotation: Rotation, hosts: readonly AuthorityHost[]): Item[] {
  if (rotation.phase === 'accept' || rotation.phase === 'switch') return [];
  return splitAuthorityHosts(rotation, hosts).awake.flatMap(({ id, outgoingUntilMs, unprovenServers = [] }) => {
    if (outgoingUntilMs === null) return [];
    if (unprovenServers === 'unknown') return [{ who: id, code: 'certificate_unreported' }];
    return unprovenServers
      .filter(({ result }) => result === 'unprobed')
      .map(({ name }) => ({ who: serviceId(id, name), code: 'certificate_unprobed' }));
  });
}

/** Scripts for 0.3.0 expect no question, so items only warn unless the hub is strict. */
export function evaluateAuthorityItems(
  { phase, phaseStartedAtMs }: Rotation,
  items: readonly Item[],
  { isStrict, ...risks }: RiskEvidence & { readonly isStrict: boolean },
): readonly Unverified[] {
  const isOpen = phase === 'accept' || phase === 'observe' || phase === 'reverting';
  const warning = !isStrict ? WARNING : isOpen ? undefined : 'The outgoing authority is already disabled.';
  return markAccepted(
    items.map((item) => ({ ...item, warning })),
    risks,
    phaseStartedAtMs,
  );
}
