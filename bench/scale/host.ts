/** A simulated agent of a seeded host. */
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken } from '@rollcall/core/keys';
import { systemRandom } from '@rollcall/hub/parts';
import type { HeartbeatBody } from '@rollcall/protocol';
import { toRequest } from '../heartbeat/registry.ts';
import type { Connections } from './connections.ts';
import { firstRevision, hostKey, master } from './seed.ts';

export type Host = ReturnType<typeof createHost>;

export function createHost(id: string) {
  return {
    id,
    bearer: encodeToken('rcb', deriveHostKey(master, 'heartbeat', id, 1)),
    held: firstRevision,
    instance: encodeBase64url(systemRandom(16)),
    seq: 0,
  };
}

/** Sends the full body, because a digest needs a connection for each host. */
export function sendHeartbeat(host: Host, hub: Connections, reports?: Partial<HeartbeatBody>): Promise<string> {
  host.seq += 1;
  return hub.send(
    toRequest(hub, host.id, host.bearer, {
      instance: host.instance,
      seq: host.seq,
      hostKey: hostKey.public.fingerprint,
      held: { master: host.held },
      refused: [],
      agent: { version: '0.1.0' },
      startup: 'restored',
      sentAt: new Date().toISOString(),
      ...reports,
    }),
  );
}
