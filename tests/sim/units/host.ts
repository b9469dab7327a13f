/** A host with a fake systemd, its instances and their fronts, and the real agent. */
import type { UnitPorts } from '@rollcall/agent/internal/simulator';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { Disk } from '../machines/disk.ts';
import type { World } from '../world.ts';
import { FakeFront } from './front.ts';
import type { IdleClock } from './idle-clock.ts';
import { Instance } from './instance.ts';
import type { Service } from './services.ts';
import { startAgent } from './start-agent.ts';
import { FakeSystemd } from './systemd.ts';
import type { Cause, Process } from './unit.ts';

export interface HostObserver {
  /** Called just before systemd signals the process. */
  onStopping(instance: Instance, process: Process, cause: Cause): void;
}

export class UnitHost {
  readonly name: string;
  readonly machine: AgentMachine;
  readonly systemd: FakeSystemd;
  readonly instances: readonly Instance[];
  power: 'on' | 'shutting down' | 'off' = 'off';
  /** The agent's directory in `/run`. */
  memoryDisk: Disk = new Disk();
  /** Those of the running agent. */
  clocks: { readonly files: IdleClock; readonly units: IdleClock } | undefined;
  /** Replaces the fake checks in the health test, if the agent runs its real ones. */
  healthChecksOf: UnitPorts['checksOf'];
  readonly #world: World;

  constructor(world: World, name: string, services: readonly Service[], observer: HostObserver) {
    this.#world = world;
    this.name = name;
    this.machine = world.addMachine(name, name);
    this.machine.integration = (...args) => startAgent(world, this, ...args);
    this.instances = services.map((service) => new Instance(world, service, this));
    this.systemd = new FakeSystemd(world, name, {
      onStopping: (unit, process, cause) => observer.onStopping(this.instanceOf(unit.file.name), process, cause),
      onChange: () => {
        this.clocks?.units.notice();
        for (const { front } of this.instances) front?.notice();
      },
    });
    for (const { unit } of this.instances) this.systemd.units.set(unit.file.name, unit);
  }

  instanceOf(unit: string): Instance {
    return this.instances.find((one) => one.unit.file.name === unit) as Instance;
  }

  /** A managed file has changed. */
  noticeFile(): void {
    this.clocks?.files.notice();
    this.clocks?.units.notice();
  }

  /** Starts the units and their lasting fronts, but not the agent. */
  boot(): void {
    this.power = 'on';
    this.systemd.boot();
    for (const instance of this.instances) if (instance.service.front !== 'on demand') this.startFront(instance);
  }

  cutPower(): void {
    this.power = 'off';
    this.machine.cutPower();
    this.memoryDisk = new Disk();
    for (const { front } of this.instances) front?.kill();
    this.systemd.cutPower();
  }

  /** Leaves a running front alone. */
  startFront(instance: Instance | undefined): void {
    const { front: kind, secrets } = instance?.service ?? {};
    if (instance === undefined || kind === undefined || this.power !== 'on') return;
    if (instance.front?.hasEnded === false) return;
    instance.front = new FakeFront(this.#world, instance.unit, kind, secrets?.[0], instance.service.holdTimeoutMs);
    this.clocks?.units.notice();
  }
}
