/** Chooses the due deliveries that fit into one response. The agent asks again as soon as it has applied them. */

import { limits } from '@rollcall/core/limits';
import { isDrop } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Hub } from '../../hub.ts';
import { listWithheld, longestValue } from '../../legacy/values-in-headers.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { MASTER } from '../versions/secrets.ts';
import type { AssignmentRecord } from './assignments.ts';

type Deps = Pick<Hub, 'secrets'>;

/** The revocation list can take half of a response, and orders need room too. */
const BYTES_PER_ANSWER = limits.responseMaxBytes / 4;
const ENVELOPE_BYTES = 3_072;
/** After JSON escapes and Base64. */
const BYTES_PER_CHARACTER = 3;

/** The master key comes first, and then changes to secrets that the host has, because those may revoke a version. */
export function chooseDeliveries(
  hub: Deps,
  entry: HostTrust,
  { held, proofs, refused, seq }: HeartbeatBody,
  due: readonly AssignmentRecord[],
): ReadonlySet<string> {
  const withheld = proofs === undefined ? listWithheld(hub, entry, held) : undefined;
  const allowed = due.filter(({ secret }) => withheld?.has(secret) !== true);
  const rank = (one: AssignmentRecord): number => {
    if (one.secret === MASTER) return 0;
    if (!Object.hasOwn(held, one.secret)) return 3;
    return isDrop(one) && refused.length === 0 ? 1 : 2;
  };
  // A host with a full disk acknowledges nothing, and must still learn of every revocation.
  const start = refused.length === 0 ? 0 : Math.floor(((seq * Math.SQRT2) % 1) * allowed.length);
  const ordered = [...allowed.slice(start), ...allowed.slice(0, start)].sort((a, b) => rank(a) - rank(b));
  const chosen = new Set<string>();
  let bytes = 0;
  for (const { secret, accept, refuse } of ordered.slice(0, limits.deliveriesPerAnswer)) {
    bytes +=
      ENVELOPE_BYTES +
      (accept.length + refuse.length) * longestValue(hub.secrets.versions(secret)) * BYTES_PER_CHARACTER;
    if (bytes > BYTES_PER_ANSWER) break;
    chosen.add(secret);
  }
  return chosen;
}

/**
 * A join does not show what the agent can hold, so a host with many secrets gets them with its heartbeats. So does a host
 * with issued credentials, because only the response to a heartbeat marks those. So does every host after a restore,
 * because only a heartbeat shows whether the host itself has later tokens.
 */
export function chooseJoinDeliveries(hub: Pick<Hub, 'secrets' | 'revocations'>, entry: HostTrust): ReadonlySet<string> {
  const fits = entry.assignments.length <= limits.deliveriesPerAnswer && listWithheld(hub, entry, {}).size === 0;
  const secrets =
    fits && hub.revocations.recovery() === undefined ? entry.assignments.map(({ secret }) => secret) : [MASTER];
  return new Set(secrets.filter((secret) => !kindOfSecret(hub.secrets, secret).isCheckedElsewhere));
}
