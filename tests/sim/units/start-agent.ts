/** Starts the agent's managed files and units on a fake host. They are connected as in `adapters/wiring/token-part.ts`. */
import {
  assignmentsInUse,
  createDestinations,
  EditWatch,
  isStateConfirmed,
  runUnits,
  superviseBySystemd,
  type UnitPorts,
  type Units,
} from '@rollcall/agent/internal/simulator';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { DIRECTORY } from '../machines/disk.ts';
import type { StartIntegration } from '../machines/integration.ts';
import type { World } from '../world.ts';
import { DRAIN_TIMEOUT_MS, listChecks } from './commands.ts';
import type { ConfigFile } from './config-file.ts';
import type { UnitHost } from './host.ts';
import { IdleClock } from './idle-clock.ts';
import type { Instance } from './instance.ts';
import { createSystemdPort } from './systemd-port.ts';

type FilePorts = Parameters<typeof createDestinations>[0];

const IN_MEMORY = { fail: () => undefined, takes: (bytes: number) => bytes, delayMs: () => 0 } as const;

export function startAgent(
  world: World,
  host: UnitHost,
  ...[{ place, clock, ...rest }, { durable }, signal]: Parameters<StartIntegration>
): ReturnType<StartIntegration> {
  const { scheduler } = world;
  const connected = host.instances.filter(({ service }) => service.secrets.length > 0);
  const configs = connected.flatMap(listFileConfigs);
  const fileAt = (path: string): ConfigFile | undefined => connected.find(({ file }) => file.path === path)?.file;
  for (const { file } of connected) file.unlock();

  // Each loop polls what the other one has changed.
  const fileClock = new IdleClock(scheduler, clock, () => noticeFileStates());
  const unitClock = new IdleClock(scheduler, clock, () => noticeNeeds());
  const noticeNeeds = onChange(fileClock, () => configs.map((config) => units.needsOf(config)));
  const noticeFileStates = onChange(unitClock, () =>
    files.states().map(({ state, revision, inFile }) => [state, revision, inFile?.holding, inFile?.writes]),
  );
  host.clocks = { files: fileClock, units: unitClock };

  // A managed file without a reload needs no accounts, stores or other processes.
  const system = { ...place, accounts: {}, processes: { self: { pid: 1, uid: place.uid } } } as unknown as FilePorts;
  const ports = { ...system, ...rest, hubRoot: durable.hubRoot };
  const files = createDestinations(
    {
      ...ports,
      clock: fileClock,
      claimsOf: () => [],
      withFile: (path, use) => (fileAt(path) as ConfigFile).use(use),
      needsOfUnits: (file) => units.needsOf(file),
    },
    configs,
    durable.assignments,
  );
  const systemd = createSystemdPort(world, host, () => unitClock.notice());
  const edits = new EditWatch({
    files: host.memoryDisk.open(scheduler, IN_MEMORY) as unknown as FilePorts['files'],
    directory: place.directory,
    clock,
    systemd,
    edits: {
      async read(path) {
        const file = fileAt(path);
        const modifiedAtMs = clock.now() - scheduler.nowMs + (file?.modifiedAtMs ?? 0);
        return file && { path, content: file.content, stamp: String(file.modifiedAtMs), modifiedAtMs };
      },
      listOverrides: async () => [],
      volatileDirectory: DIRECTORY,
    },
  });
  const supervisor = superviseBySystemd(systemd, clock);
  const unitPorts: UnitPorts = {
    ...ports,
    clock: unitClock,
    systemd,
    supervisorOf: async () => supervisor,
    checksOf: (unit) => host.healthChecksOf?.(unit) ?? listChecks(world, host.instanceOf(unit)),
  };
  const units: Units = runUnits(unitPorts, files, durable.assignments, edits);
  units.configure(connected.map(toUnitConfig));

  let grants: unknown;
  const noticeGrants = onChange(unitClock, () => grants);
  return {
    stopped: units.files.run(signal),
    reports: units.files.reports,
    tokenFiles: units.files.states,
    update(next) {
      units.files.hold(assignmentsInUse(next));
      if (isStateConfirmed(next)) units.files.confirm();
      if (next.doing.kind === 'persisting') return;
      units.files.mayRestart(next.restart ?? [], next.urgentRestart, next.turns);
      units.followCutovers(next.lastAnswer);
      grants = [next.turns, next.urgentRestart, next.lastAnswer?.trials, next.lastAnswer?.cutovers ?? !next.lastAnswer];
      noticeGrants();
    },
  };
}

/** Returns a function that tells the clock if `read` returns something new. */
function onChange(clock: IdleClock, read: () => unknown): () => void {
  let last: string | undefined;
  return () => {
    const now = JSON.stringify(read());
    if (now !== last) clock.notice();
    last = now;
  };
}

export function listFileConfigs({ service, file }: Instance): TokenFileConfig[] {
  return service.secrets.map((secret) => ({
    name: `${service.name}-${secret}`,
    secret,
    path: file.path,
    mode: 0o400,
    variable: `${secret.toUpperCase()}_TOKEN`,
    inPlace: true,
  }));
}

function toUnitConfig({ service, file, frontUnit }: Instance): UnitConfig {
  return {
    unit: service.unitFile.name,
    name: service.name,
    files: [file.path],
    maxUnavailable: String(service.budget),
    ...(service.hasDrainCommand && { drain: 'wait-for-jobs', drainTimeoutMs: DRAIN_TIMEOUT_MS }),
    ...(service.front && { front: frontUnit }),
    ...(service.front === 'on demand' && { onDemand: true }),
  };
}
