/** `rollcall hub status`. */

import { encodeBase64url } from '@rollcall/core/bytes';
import type { HubRootFile } from '@rollcall/core/keys';
import { type HubRootFileJson, type HubStatusAnswer, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import type { Using } from '../../hub.ts';
import { checkOldAgents } from '../../legacy/old-agents.ts';
import { listReplicas } from '../../operations/replicate/sync-replica.ts';
import { showReadiness } from '../../operations/rotate/show-rotation.ts';
import { diagnoseHub } from './diagnose-hub.ts';
import { checkHosts } from './host-checks.ts';
import { showLenience } from './lenience.ts';
import { isDatabaseSilent, type SelfChecks } from './self-checks.ts';

/** The version, and the addresses on which the hub listens. */
export interface HubInfo {
  readonly version: string;
  fleetAddress: string;
  metricsAddress: string;
  operatorsAddress?: string;
  dashboardUrl?: string;
}

export type HubStatus = () => Promise<HubStatusAnswer>;

export function registerHealthRoutes(
  on: OperatorRegister,
  hub: Using<'evidence' | 'kms'>,
  checks: SelfChecks,
  status: HubStatus,
): void {
  on(routes.hubStatus, async () => status());
  on(routes.diagnoseHub, async () => diagnoseHub(hub));
  on(routes.readiness, async () => showReadiness(hub, await checks()));
}

export function createHubStatus(
  hub: Using<'evidence' | 'keys' | 'replicas'>,
  checks: SelfChecks,
  info: HubInfo,
  chart?: { reminders(): string[] },
): HubStatus {
  const startedAt = new Date(hub.clock.now()).toISOString();
  return async () => {
    const own = await checks();
    const isSilent = isDatabaseSilent(own);
    return {
      ...info,
      ...(chart && { reminders: chart.reminders() }),
      // The checks report a database that fails.
      ...(!isSilent && (await showLenience(hub).catch(() => ({})))),
      replicas: await listReplicas(hub, isSilent),
      startedAt,
      time: new Date(hub.clock.now()).toISOString(),
      hubRoot: toHubRootJson(hub.identity.hubTrust),
      hubKey: { kid: hub.hubKey.kid, serial: hub.hubKey.serial },
      checks: [
        ...own.map(({ code, ok, hint }) => ({ name: code, ok, detail: ok ? '' : hint })),
        ...(isSilent ? [] : await checkHosts(hub)),
        ...(isSilent ? [] : await checkOldAgents(hub)),
      ],
    };
  };
}

export function toHubRootJson(trust: HubRootFile): HubRootFileJson {
  return {
    v: 1,
    trustDomain: trust.trustDomain,
    root: encodeBase64url(trust.root),
    spki: trust.spki.map(encodeBase64url),
    hubs: [...trust.hubs],
    ...(trust.serial === undefined ? {} : { serial: trust.serial }),
    ...(trust.suite === undefined ? {} : { suite: trust.suite }),
  };
}
