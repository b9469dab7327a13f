/** Metrics of hosts that use other versions of a secret than the hub expects. */
import type { Hub } from '../hub.ts';
import type { HostEntry } from '../registry/host-entry.ts';
import { listHostsAhead } from '../rotation/hosts-ahead.ts';
import { reversionsOf } from '../rotation/show-reverted.ts';
import { listUnconfirmedAfterRotation } from '../rotation/unconfirmed-hosts.ts';
import { MASTER } from '../secrets/secrets.ts';

export function revertedValues(hub: Hub, hosts: readonly HostEntry[]) {
  const all = hosts.flatMap((entry) => reversionsOf(hub, entry));
  return [MASTER, ...hub.secrets.tokens()].flatMap((secret) =>
    [true, false].map((verified) => ({
      labels: { secret, verified: String(verified) },
      value: all.filter((used) => used.secret === secret && used.reversion?.verified === verified).length,
    })),
  );
}

export async function unconfirmedValues(hub: Hub) {
  const rows = await listUnconfirmedAfterRotation(hub);
  return hub.secrets.tokens().map((secret) => ({
    labels: { secret },
    value: new Set(rows.flatMap((row) => (row.secret === secret ? row.hosts : []))).size,
  }));
}

export async function aheadValues(hub: Hub) {
  const ahead = await listHostsAhead(hub);
  return hub.secrets.tokens().map((secret) => ({ labels: { secret }, value: ahead.get(secret)?.length ?? 0 }));
}
