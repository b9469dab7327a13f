/** The response to a host whose join has been committed. */
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { JoinAnswer } from '@rollcall/protocol';
import { mayUseMtls } from '../../access/authentication/client-certificate.ts';
import type { HostRecord } from '../../fleet/hosts/host-rows.ts';
import { issueTicket } from '../../fleet/pools/tickets.ts';
import type { Using } from '../../hub.ts';
import { chooseJoinDeliveries } from '../../secrets/assignments/choose-deliveries.ts';
import { dueDeliveries } from '../../secrets/assignments/due-deliveries.ts';
import { certifyJoined } from '../certify/certify-joined.ts';
import type { HostCertificateRequest } from '../certify/issue-host-certificate.ts';

export type JoinCertificate = Pick<HostCertificateRequest, 'request' | 'use'>;

export async function answerJoin(
  hub: Using<'evidence' | 'keys'>,
  host: HostRecord,
  wanted: JoinCertificate | undefined,
  from: string,
): Promise<JoinAnswer> {
  const entry = await hub.registry.reload(host.id);
  if (entry === undefined || entry.isOutdated) throw new RollcallError('unauthenticated');
  const certificate = wanted && (await certifyJoined(hub, { ...wanted, host, proof: 'join-token', from }));
  return {
    trustDomain: hub.identity.trustDomain,
    bundle: hub.authorities.bundle,
    deliveries: [...(await dueDeliveries(hub, entry, {}, chooseJoinDeliveries(hub, entry)))],
    certify: mayUseMtls(hub, entry),
    ...(await issueTicket(hub, entry)),
    ...(certificate === undefined ? {} : { certificate: certificate.map(encodeBase64url) }),
  };
}
