/** `POST /v1/leave`: a last heartbeat, after which the hub removes the host. */
import type { IncomingMessage } from 'node:http';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { type HeartbeatBody, type JoinAnswer, routes } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import type { AuthenticatedHost } from '../../access/authentication/authenticate.ts';
import { evaluateSender } from '../../access/authentication/strongest-credential.ts';
import { transact } from '../../database/transaction.ts';
import { issueTicket } from '../../fleet/pools/tickets.ts';
import { register } from '../../http/register.ts';
import type { Hub } from '../../hub.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';
import { depart } from '../turnover/depart.ts';
import { receiveHeartbeat } from './heartbeat.ts';
import { admitBody } from './large-heartbeats.ts';

export function registerLeave(app: FastifyInstance, hub: Hub): void {
  register(app, routes.leave, ({ body, request }) => leaveFleet(hub, request.raw, body), {
    bodyLimit: limits.largeHeartbeatBytes,
    // Refuses strangers before their body is read.
    onRequest: async ({ raw }) => {
      const sender = await authenticateAndNote(hub, raw, routes.leave.path);
      if (sender.authMethod === 'shared-token') throw new RollcallError('unauthenticated');
      admitBody(sender, Number(raw.headers['content-length'] ?? limits.largeHeartbeatBytes), hub.clock.monotonic());
    },
  });
}

/** Throws `pool_not_ephemeral`. Only the agent whose reports count may leave, not whoever has a host token. */
export async function leaveFleet(
  hub: Hub,
  request: IncomingMessage,
  {
    keepsKey = false,
    stillRunning = [],
    ...body
  }: HeartbeatBody & { readonly keepsKey?: boolean; readonly stillRunning?: readonly string[] },
): Promise<{ host: string } & Pick<JoinAnswer, 'membership'>> {
  const senders: AuthenticatedHost[] = [];
  await receiveHeartbeat(hub, request, async (sender) => {
    if (sender.authMethod === 'shared-token' || evaluateSender(hub, sender) !== 'strongest')
      throw new RollcallError('unauthenticated');
    if (typeof hub.pools.get(sender.entry.pool)?.expireAfterMs !== 'number')
      throw new RollcallError('pool_not_ephemeral');
    hub.trust.assertConfirmed();
    senders.push(sender);
    return body;
  });
  const [{ entry, incarnation, authMethod }] = senders as [AuthenticatedHost];
  const { id } = entry;
  const kept = keepsKey ? await issueTicket(hub, entry) : {};
  await transact(hub.db, async (tx) => {
    const pool = hub.pools.get(entry.pool);
    const isActive = hub.registry.get(id) === entry && entry.status === 'active' && entry.incarnation === incarnation;
    if (!isActive || entry.instances.current?.instance !== body.instance) throw new RollcallError('unauthenticated');
    if (pool === undefined || pool.expireAfterMs === null) throw new RollcallError('pool_not_ephemeral');
    const actor = { id, kind: 'host', authMethod, verified: true } as const;
    await depart(hub, tx, entry, pool, kept.membership ? 'stopped' : 'left', actor, stillRunning);
  });
  await hub.registry.reload(id);
  hub.nudgeRotation();
  return { host: id, ...kept };
}
