/** The hosts and servers of a run, with the checks that follow their processes. */
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import type { RotationRow } from '../machines/store-snapshot.ts';
import { cutoverStepOf } from '../reference-phases.ts';
import { DEFAULT_HOLD_TIMEOUT_MS } from '../units/front.ts';
import { UnitHost } from '../units/host.ts';
import type { Instance } from '../units/instance.ts';
import type { Service } from '../units/services.ts';
import { checkFinishedRotations, checkLeakDeadlines } from '../units/version-checks.ts';
import type { World } from '../world.ts';
import type { Topology } from './plan.ts';
import { RestartChecks } from './restart-checks.ts';
import { startAgentWithChecks } from './start-agent.ts';
import { StoringServer } from './storing-server.ts';
import { checkLeakIsFinal, checkValueIsStored } from './value-checks.ts';

export const SECRET = 'api';
const CHECK = { name: 'app-check', secret: SECRET, command: 'log-in' } as const;

export class CutoverSite {
  readonly world: World;
  readonly service: Service;
  readonly hosts: readonly UnitHost[];
  readonly instances: readonly Instance[];
  /** Both are absent if the instances are peers. */
  readonly server: StoringServer | undefined;
  readonly setCommandHost: UnitHost | undefined;
  /** While this peer has loaded `version`, it accepts only the version `instead`, or none. */
  brokenPeer: { readonly instance: Instance; readonly version: number; readonly instead?: number } | undefined;
  /** Called after each step. */
  readonly watchers: Set<() => void> = new Set();
  /** Otherwise only the host with the set command has a check. */
  readonly #hasCheckOnEveryHost: boolean;
  /** Otherwise the check of a peer asks its own process. */
  readonly #asksNextPeer: boolean;
  #recordedStage = '';

  constructor(world: World, topology: Topology) {
    const { dice, knobs } = world;
    this.world = world;
    this.service = drawService(world);
    this.server = topology === 'server' ? new StoringServer(world) : undefined;
    this.#hasCheckOnEveryHost = topology === 'peers' || dice.chance(0.5);
    this.#asksNextPeer = topology === 'peers' && dice.chance(0.4);
    const setterAt = this.server && dice.below(knobs.hosts);
    const restarts = new RestartChecks(world, SECRET, this.server);
    this.hosts = Array.from({ length: knobs.hosts }, (_, at) => {
      const hasOnlyCommands = at === setterAt && dice.chance(0.2);
      return new UnitHost(world, `agent-${at + 1}`, hasOnlyCommands ? [] : [this.service], restarts);
    });
    for (const host of this.hosts) host.machine.integration = (...args) => startAgentWithChecks(this, host, ...args);
    this.setCommandHost = this.hosts.find((_, at) => at === setterAt);
    this.instances = this.hosts.flatMap(({ instances }) => instances);
    world.checks = [
      ...world.checks,
      checkFinishedRotations(this.hosts),
      checkLeakDeadlines(this.hosts),
      checkLeakIsFinal(SECRET),
      restarts.follow(this.instances),
      ...(this.server && this.setCommandHost ? [checkValueIsStored(this.server, this.setCommandHost, CHECK)] : []),
      { onEveryStep: () => this.#afterStep() },
    ];
  }

  /** The newest rotation, also if it has finished. */
  get rotation(): RotationRow | undefined {
    return this.world.snapshot.tokenRotations.get(SECRET);
  }

  /** The step of the running cutover. In a rollback, its name begins with `rollback`. */
  get step(): string | undefined {
    const step = cutoverStepOf(this.world.snapshot, SECRET);
    return step !== undefined && this.rotation?.phase === 'reverting' ? `rollback ${step}` : step;
  }

  listChecks(host: UnitHost): CheckConfig[] {
    const tokenFiles = host.instances.map(({ file }) => file.path);
    const check = { ...CHECK, tokenFiles, unit: host.instances[0]?.unit.file.name ?? 'server.service' };
    if (host === this.setCommandHost) return [{ ...check, setCommand: 'set-password' }];
    return this.#hasCheckOnEveryHost ? [check] : [];
  }

  /** Returns whether the check of this host succeeds with the value now. */
  accepts(host: UnitHost, value: string): boolean {
    if (this.server !== undefined) return value === this.server.value;
    const version = this.world.tokens?.ledger.values.get(value)?.version;
    const at = this.hosts.indexOf(host) + (this.#asksNextPeer ? 1 : 0);
    const peer = this.instances[at % this.instances.length] as Instance;
    return version !== undefined && peer.unit.isHealthy && this.#acceptedBy(peer) === version;
  }

  /** Returns the one version that each server accepts. A peer without a process counts with the version of its next start. */
  listAcceptedVersions(): (number | undefined)[] {
    return this.server ? [this.server.version] : this.instances.map((peer) => this.#acceptedBy(peer));
  }

  #acceptedBy(peer: Instance): number | undefined {
    const loaded = (peer.unit.process?.versions ?? peer.file.readVersions()).get(SECRET);
    const broken = this.brokenPeer;
    return broken?.instance === peer && broken.version === loaded ? broken.instead : loaded;
  }

  #afterStep(): void {
    const files = this.instances.map(({ file }) => file.readVersions().get(SECRET));
    const stage = `phase ${this.rotation?.phase}, step ${this.step}, files [${files.join()}]`;
    if (stage !== this.#recordedStage) this.world.record(stage);
    this.#recordedStage = stage;
    for (const watcher of this.watchers) watcher();
  }
}

function drawService({ dice }: World): Service {
  return {
    name: 'app',
    unitFile: {
      name: 'app.service',
      type: dice.pick(['simple', 'notify'] as const),
      restartAfterMs: dice.pick([undefined, 100, 5_000]),
      canReload: false,
      port: 8_100,
      bootMs: dice.pick([200, 2_000, 8_000]),
      stopMs: dice.pick([50, 1_000, 8_000]),
    },
    secrets: [SECRET],
    budget: 1,
    front: undefined,
    holdTimeoutMs: DEFAULT_HOLD_TIMEOUT_MS,
    savesAtStop: false,
    hasDrainCommand: false,
    hasCheck: false,
  };
}
