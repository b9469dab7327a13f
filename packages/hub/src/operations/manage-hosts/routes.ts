/** The routes for registered hosts and their pins, except the event streams. */
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import { expectEndedHost } from '../../access/operators/confirm-revocation.ts';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { poolFilter } from '../../access/operators/scope.ts';
import { setCeilings } from '../../fleet/inventory/inventory.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches, Using } from '../../hub.ts';
import { importHosts } from '../join/import-hosts.ts';
import { registerPoolRoutes } from '../manage-pools/routes.ts';
import { acceptFirstUse, showExposure } from '../pin-keys/accept-first-use.ts';
import { approvePin, confirmPin, rejectPin } from '../pin-keys/decide-pin.ts';
import { showAccessOfHost } from '../show-access/open-access.ts';
import type { FleetView } from '../show-fleet/fleet-view.ts';
import { listHosts, showHost } from '../show-fleet/show-host.ts';
import { listPendingPins, showPin } from '../show-fleet/show-pins.ts';
import { evictHost, removeHost } from './end-host.ts';
import { registerSignOnRoute } from './issue-sign-on.ts';
import { resumeHost, suspendHost, unbanHost } from './suspend-host.ts';

export function registerHostRoutes(
  on: OperatorRegister,
  hub: Using<'liveness' | 'leases' | 'evidence' | 'replicas' | 'metrics' | 'keys' | 'pools'>,
  fleet: FleetView,
): void {
  registerPoolRoutes(on, hub);
  registerSignOnRoute(on, hub);
  const isEnded = { expect: () => expectEndedHost(hub) };

  on(routes.listHosts, async ({ query, actor }) =>
    listHosts(hub, query.after, query.fresh && query.fresh === 'true', poolFilter(hub, actor.scope, query.pool)),
  );
  on(routes.importHosts, async ({ body, actor }) => importHosts(hub, body, actor));
  on(routes.showHost, async ({ host }) => showHost(hub, host));
  on(routes.setCeilings, async ({ host, body, actor }) => setCeilings(hub, host, body.ceilings, actor));
  on(routes.suspendHost, async ({ host, actor }) => suspendHost(hub, host, actor), isEnded);
  on(routes.resumeHost, async ({ host, actor }) => resumeHost(hub, host, actor));
  on(
    routes.evictHost,
    async ({ host, body, actor }) => ({
      ...(await evictHost(hub, host, body.ban === true, actor)),
      ...(await showAccessOfHost(hub, host)),
    }),
    isEnded,
  );
  on(routes.reclaimHost, async ({ host, actor }) => hub.leases.reclaim(host, actor));
  on(routes.unbanHost, async ({ host, actor }) => unbanHost(hub, host, actor));
  on(routes.removeHost, async ({ host, actor }) => removeHost(hub, host, actor), isEnded);

  on(routes.fleet, async ({ query, actor }) => fleet.window(query, actor.scope?.pools));
  on(routes.history, async ({ query }) => {
    const { clock, history, replicas } = hub;
    const { nowMs, monotonicMs } = clock.read();
    return {
      time: toTime(nowMs),
      startedAt: toTime(nowMs - (monotonicMs - clock.startedMonotonic)),
      replica: replicas.others().length === 0 ? null : replicas.name,
      points: history.read(clock, query.seconds === undefined ? limits.historyDetailMs : 1_000 * Number(query.seconds)),
    };
  });
}

export function registerPinRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.listPins, async () => listPendingPins(hub));
  on(routes.showPin, async ({ host }) => showPin(hub, host));
  on(routes.approvePin, async ({ host, body, actor }) => approvePin(hub, host, body.fingerprint, actor));
  on(routes.confirmPin, async ({ host, body, actor }) => confirmPin(hub, host, body.fingerprint, actor));
  on(routes.rejectPin, async ({ host, body, actor }) => rejectPin(hub, host, body.fingerprint ?? null, actor));
  on(routes.exposure, async ({ query }) => showExposure(hub, query.after));
  on(routes.acceptFirstUse, async ({ body, actor }) => acceptFirstUse(hub, body, actor));
}
