/** What `service connect` says about a front, before and after it sets one up. */

import { REVOKED_JWTS } from '@rollcall/core/internal/plan-wording';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { Proven } from '../../connect/prove/prove-plain.ts';
import type { FrontChange } from '../../connect/records/front-files.ts';
import { guards } from '../../connect/records/front-files.ts';

const BEHIND_BALANCER =
  'A held request waits for the whole restart. If a load balancer can retry on another instance, callers get an answer sooner without --hold.';

export function portsOf({ ports }: FrontPlan): string {
  return `port ${ports.map(({ port }) => port).join(' and ')}`;
}

export function describeFront({ from, to }: FrontChange): string[] {
  const { unit, front, check } = to;
  if (to.isOnDemand)
    return [
      `Set up ${front}, which runs only around a restart of ${unit}, and then holds new connections to ${portsOf(to)}. Between restarts, callers reach the server directly.`,
      'Warning: a request on a connection that is already open can be lost during a restart. Without --on-demand, the front always runs, and also holds such requests if they use plain HTTP/1.',
      BEHIND_BALANCER,
    ];
  const holds = `holds requests while ${unit} restarts`;
  const rest = isComposeUnit(unit) ? 'cannot hold requests while the container is replaced' : holds;
  const task = check ? `accepts every currently valid version of ${check.secret}, and ${rest}` : holds;
  return [
    `${from && !from.isOnDemand ? 'Restart' : 'Start'} ${front}, to which the kernel diverts new connections to ${portsOf(to)}. It ${task}. The server keeps its port, and sees each caller's address.`,
    guards(to)
      ? `The front refuses each request without the token. While it is down, ${portsOf(to)} is closed${isComposeUnit(unit) ? ', until the container starts again' : ''}.`
      : 'While the front is down, callers reach the server directly.',
    ...(to.tlsKey === undefined
      ? []
      : [
          `The front gets the private key in ${printable(to.tlsKey)}. It presents the server's certificate, also after a renewal, and connects to the server over TLS.`,
        ]),
    ...(check ? [] : [BEHIND_BALANCER]),
    ...(check?.places.jwt ? [`Warning: ${REVOKED_JWTS}`] : []),
    ...(from && guards(from) ? [`Restarting the front closes ${portsOf(from)} for a moment.`] : []),
  ];
}

export function describeBypass(front: FrontChange | undefined, { isBypassed }: Proven): string[] {
  return front && isBypassed
    ? [
        `Warning: connections that were opened before the front started still reach ${portsOf(front.to)} directly, and a rotation waits until they are closed. To close them, restart their callers or ${front.to.unit}.`,
      ]
    : [];
}
