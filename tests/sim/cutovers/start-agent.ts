/** Starts the agent's units together with its real checks and set commands, as `adapters/services/system-services.ts` connects them. */
import { createServices, joinReports, keepCounters, SERVICES } from '@rollcall/agent';
import { assignmentsInUse, openJournalFile } from '@rollcall/agent/internal/simulator';
import { parseJson } from '@rollcall/core/json';
import type { StartIntegration } from '../machines/integration.ts';
import type { UnitHost } from '../units/host.ts';
import { listFileConfigs, startAgent } from '../units/start-agent.ts';
import type { CutoverSite } from './site.ts';

type Ports = Parameters<typeof createServices>[0];

export function startAgentWithChecks(
  site: CutoverSite,
  host: UnitHost,
  ...[agentPorts, initial, signal]: Parameters<StartIntegration>
): ReturnType<StartIntegration> {
  const { world, server } = site;
  const { scheduler, dice } = world;
  const { place, ...basics } = agentPorts;
  const units = startAgent(world, host, agentPorts, initial, signal);
  let hasHeardFromHub = false;
  const checks: Omit<NonNullable<Ports['checks']>, 'readMetric'> = {
    async run(_check, value) {
      await scheduler.park('starts a check', dice.below(100));
      const isAccepted = site.accepts(host, value);
      await scheduler.park('awaits a check', dice.below(dice.chance(0.05) ? 2_000 : 100));
      return { kind: 'exited', status: isAccepted ? 0 : 1 };
    },
    currentRunOf: async (unit) => host.systemd.units.get(unit)?.runningInvocation ?? '',
  };
  const setCommands: Ports['setCommands'] = server && {
    ...server.ports(),
    openJournal: (name) => openJournalFile(place, async () => undefined, name),
    hasHeardFromHub: () => hasHeardFromHub,
  };
  const store: Ports['store'] = (counts) => keepCounters(place, counts, SERVICES);
  // A check needs no sockets, logs or metrics.
  const ports = { ...basics, checks, setCommands, store, tokenFiles: units.tokenFiles } as unknown as Ports;
  const stored = host.machine.disk.contents().get(SERVICES);
  const files = host.instances.flatMap(listFileConfigs);
  const services = createServices(ports, files, stored && parseJson(stored), site.listChecks(host));
  host.healthChecksOf = services.healthChecksOf;
  services.hold(assignmentsInUse(initial));
  return {
    ...units,
    stopped: Promise.all([units.stopped, services.run(signal)]),
    reports: joinReports(services.reports, units.reports),
    update(next) {
      hasHeardFromHub ||= next.lastAnswer !== undefined && next.doing.kind !== 'persisting';
      services.hold(assignmentsInUse(next));
      services.setUrgent?.(next.urgentRestart ?? []);
      units.update(next);
    },
  };
}
