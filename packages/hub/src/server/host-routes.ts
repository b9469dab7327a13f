/** The routes for hosts and their pins. */
import { routes } from '@rollcall/protocol';
import { acceptFirstUse, showExposure } from '../hosts/accept-first-use.ts';
import { addHost, issueJoinToken, rejoinHost } from '../hosts/add-host.ts';
import { changeIdentity, listIdentities } from '../hosts/assign-identity.ts';
import { approvePin, confirmPin, rejectPin } from '../hosts/decide-pin.ts';
import { approveRecovery, requestKeyRotation } from '../hosts/decide-recovery.ts';
import { evictHost, removeHost } from '../hosts/end-host.ts';
import { importHosts } from '../hosts/import-hosts.ts';
import { setCeilings } from '../hosts/inventory.ts';
import { issueHostToken, revokeHostToken } from '../hosts/issue-host-token.ts';
import { listHosts, showHost } from '../hosts/show-host.ts';
import { listPendingPins, showPin } from '../hosts/show-pins.ts';
import { resumeHost, suspendHost, unbanHost } from '../hosts/suspend-host.ts';
import type { Hub } from '../hub.ts';
import type { OperatorRegister } from './register-operator.ts';
import { expectEndedHost, expectRevokedHostToken } from './revocations.ts';

export function registerHostRoutes(on: OperatorRegister, hub: Hub): void {
  const isEnded = { expect: () => expectEndedHost(hub) };

  on(routes.listHosts, async ({ query }) => listHosts(hub, query.after, query.fresh && query.fresh === 'true'));
  on(routes.addHost, async ({ body, actor }) => addHost(hub, body, actor));
  on(routes.importHosts, async ({ body, actor }) => importHosts(hub, body, actor));
  on(routes.showHost, async ({ host }) => showHost(hub, host));
  on(routes.setCeilings, async ({ host, body, actor }) => setCeilings(hub, host, body.ceilings, actor));
  on(routes.rejoinHost, async ({ host, body, actor }) => rejoinHost(hub, host, body.tokenLifetimeMs, actor));
  on(routes.issueJoinToken, async ({ body, actor }) => issueJoinToken(hub, body, actor));
  on(routes.issueHostToken, async ({ host, actor }) => issueHostToken(hub, host, actor));
  on(routes.revokeHostToken, async ({ host, name, actor }) => revokeHostToken(hub, host, name, actor), {
    expect: ({ host, name }) => expectRevokedHostToken(hub, host, name),
  });
  on(routes.suspendHost, async ({ host, actor }) => suspendHost(hub, host, actor), isEnded);
  on(routes.resumeHost, async ({ host, actor }) => resumeHost(hub, host, actor));
  on(routes.evictHost, async ({ host, body, actor }) => evictHost(hub, host, body.ban === true, actor), isEnded);
  on(routes.reclaimHost, async ({ host, actor }) => hub.leases.reclaim(host, actor));
  on(routes.unbanHost, async ({ host, actor }) => unbanHost(hub, host, actor));
  on(routes.removeHost, async ({ host, actor }) => removeHost(hub, host, actor), isEnded);

  on(routes.listIdentities, async () => listIdentities(hub));
  on(routes.assignIdentity, async ({ body, actor }) => changeIdentity(hub, 'assign', body, actor));
  on(routes.unassignIdentity, async ({ body, actor }) => changeIdentity(hub, 'unassign', body, actor), {
    isOpenDuringRestore: true,
  });

  on(routes.listPins, async () => listPendingPins(hub));
  on(routes.showPin, async ({ host }) => showPin(hub, host));
  on(routes.approvePin, async ({ host, body, actor }) => approvePin(hub, host, body.fingerprint, actor));
  on(routes.confirmPin, async ({ host, body, actor }) => confirmPin(hub, host, body.fingerprint, actor));
  on(routes.rejectPin, async ({ host, body, actor }) => rejectPin(hub, host, body.fingerprint ?? null, actor));
  on(routes.approveRecovery, async ({ host, actor }) => approveRecovery(hub, host, actor));
  on(routes.requestKeyRotation, async ({ host, body, actor }) =>
    requestKeyRotation(hub, host, body.unfreeze === true, actor),
  );
  on(routes.exposure, async ({ query }) => showExposure(hub, query.after));
  on(routes.acceptFirstUse, async ({ body, actor }) => acceptFirstUse(hub, body, actor));
}
