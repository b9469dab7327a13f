/** Finds certificates that the agent must replace early: revoked ones, and those whose granted names have changed. */

import * as decode from '@rollcall/core/internal/decode';
import type { JsonValue } from '@rollcall/core/json';
import type { CsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { canonicalName, parseCertificate } from '@rollcall/x509';
import type { AgentState } from '../state/agent-state.ts';
import type { HeldCertificate } from '../state/certificates.ts';
import { peerChecksOf } from './peer-checks.ts';

/** Replicas may disagree about the names, which must not cause a renewal with every heartbeat. */
const NAMES_RETRY_MS = 600_000; // 10 min

const namesOfUse = decode.object({
  names: decode.list(decode.text(255), limits.certificateNames),
  use: decode.text(255),
});
const grantedNames = decode.listOrEmpty(namesOfUse, limits.certificateNames);

/** Reads the field `names` of a response. */
export function noteNames(
  { names: before }: AgentState,
  value: JsonValue | undefined,
  nowMs: number,
): AgentState['names'] {
  if (value === null) return undefined;
  const byUse = new Map(grantedNames(value, 'names').map(({ use, names }) => [use, names.toSorted().join()]));
  const isSame = before !== undefined && JSON.stringify([...before.byUse]) === JSON.stringify([...byUse]);
  return isSame ? before : { byUse, sinceMs: nowMs };
}

export function isOutdated({ durable, names, renewals }: AgentState, use: CsrUse, nowMs: number): boolean {
  const current = durable.certificates.get(use)?.current;
  if (current === undefined || use === 'client') return false;
  const { serial, granted } = describe(current);
  if (durable.revocations !== undefined && peerChecksOf(durable.revocations).revoked.has(serial)) return true;
  if (names === undefined || granted === (names.byUse.get(use) ?? '')) return false;
  const obtainedAtMs = renewals.get(use)?.obtainedAtMs ?? Number.NEGATIVE_INFINITY;
  return obtainedAtMs <= names.sinceMs || nowMs - obtainedAtMs >= NAMES_RETRY_MS;
}

interface Described {
  readonly serial: string;
  readonly granted: string;
}

const described = new WeakMap<HeldCertificate, Described>();

function describe(held: HeldCertificate): Described {
  const known = described.get(held);
  if (known !== undefined) return known;
  const { serial, dnsNames, ips } = parseCertificate(held.chain[0] ?? new Uint8Array());
  // The first DNS name is derived from the identity.
  const found = { serial, granted: [...dnsNames.slice(1), ...ips.map(canonicalName)].sort().join() };
  described.set(held, found);
  return found;
}
