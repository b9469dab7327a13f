/** What really depends on the secret: a store, and either services or a vendor. The hub's own list plays no part here. */
import { joinReports } from '@rollcall/agent';
import { issuerOf, writerOf } from '../issuers/integrations.ts';
import { SecretManager } from '../issuers/secret-manager.ts';
import { Vendor } from '../issuers/vendor.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { StartIntegration } from '../machines/integration.ts';
import { integrations, Service } from '../machines/service.ts';
import type { World } from '../world.ts';

export const POOL = 'web';

export interface Straggler {
  readonly kind: 'store' | 'service' | 'issuer';
  readonly host: string;
}

export class Estate {
  readonly world: World;
  readonly store: SecretManager;
  readonly vendor: Vendor | undefined;
  /** Machines that are switched off, with their services. */
  readonly terminated: Set<AgentMachine> = new Set();
  poolToken: string | undefined;
  /** The latest host that was set up for the store and the vendor. */
  keeper = '';

  constructor(world: World, isIssued: boolean) {
    this.world = world;
    this.store = new SecretManager(world);
    this.vendor = isIssued ? new Vendor(world) : undefined;
  }

  launch(role: 'keeper' | 'plain'): AgentMachine {
    const { world, store, vendor } = this;
    const host = `${POOL}-${world.agents.size + 1}`;
    const machine = world.addMachine(host, host);
    // With a check call, a service cannot outlive its agent.
    const integration = world.dice.pick(integrations.filter((one) => one !== 'check call'));
    if (vendor === undefined) machine.service = new Service(integration, world.scheduler, machine.clock);
    if (role === 'keeper') {
      machine.integration = vendor === undefined ? writerOf(store) : together(writerOf(store), issuerOf(vendor));
      this.keeper = host;
    }
    machine.tokenText = this.poolToken;
    machine.fleet = { host };
    machine.start();
    return machine;
  }

  /** Whatever fails its users once `staying` is the only version. */
  findStragglers(staying: string): Straggler[] {
    const found: Straggler[] = [...this.world.agents.values()]
      .filter((machine) => !this.terminated.has(machine) && machine.service?.accepts(staying) === false)
      .map(({ host }) => ({ kind: 'service', host }));
    if (this.store.latest !== staying) found.push({ kind: 'store', host: this.keeper });
    return found;
  }
}

function together(first: StartIntegration, second: StartIntegration): StartIntegration {
  return (...args) => {
    const a = first(...args);
    const b = second(...args);
    return {
      ...a,
      reports: joinReports(a.reports, b.reports),
      stopped: Promise.all([a.stopped, b.stopped]),
      update(state) {
        a.update(state);
        b.update(state);
      },
    };
  };
}
