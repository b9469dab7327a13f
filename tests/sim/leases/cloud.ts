/** A model of a control plane, and of its daemon on each machine. They know only what the real hub and agents tell them. */
import { type AgentState, describeLease } from '@rollcall/agent';
import type { Hub } from '@rollcall/hub/parts';
import { operator } from '../acts/operator.ts';
import { assertThat } from '../invariants/invariant.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { World } from '../world.ts';

interface Daemon {
  /** The last lease that the agent reported. It outlives the agent's process. */
  lease: AgentState['lease'];
  /** The fencing number with which each sandbox was placed here. */
  readonly sandboxes: Map<number, number>;
}

export class Cloud {
  readonly #world: World;
  readonly #hasFencing: boolean;
  readonly #daemons = new Map<AgentMachine, Daemon>();
  readonly #placed = new Map<number, { readonly host: string; readonly fencingNumber: number }>();
  readonly #unplaced: number[] = [];
  /** The highest number that a reclaim has returned, by host. */
  readonly #reclaimed = new Map<string, number>();
  #created = 0;

  constructor(world: World, hasFencing: boolean) {
    this.#world = world;
    this.#hasFencing = hasFencing;
  }

  /** Places a sandbox that has lost its host, or else a new one. The command may be late, and reaches clones too. */
  place(hub: Hub, host: string): void {
    const { scheduler, dice, agents } = this.#world;
    const lease = hub.leases.describe(host);
    if (lease?.state !== 'held') return;
    const { fencingNumber } = lease;
    const sandbox = this.#unplaced.shift() ?? this.#created++;
    this.#placed.set(sandbox, { host, fencingNumber });
    scheduler.after(dice.pick([0, 0, 1_000, 60_000]), 'a command arrives', () => {
      for (const machine of agents.values()) {
        if (machine.host === host) this.#daemonOf(machine).sandboxes.set(sandbox, fencingNumber);
      }
    });
  }

  async reclaim(hub: Hub, host: string): Promise<void> {
    const { fencingNumber } = await hub.leases.reclaim(host, operator);
    this.#reclaimed.set(host, Math.max(fencingNumber, this.#reclaimed.get(host) ?? 0));
    for (const [sandbox, placed] of this.#placed) {
      if (placed.host !== host || placed.fencingNumber >= fencingNumber) continue;
      this.#placed.delete(sandbox);
      this.#unplaced.push(sandbox);
      this.#world.coverage.note('a sandbox lost its host');
    }
  }

  check(): void {
    const owners = new Map<number, string>();
    for (const machine of this.#world.agents.values()) {
      const number = this.heldNumber(machine);
      if (number === null) continue;
      const { name, host } = machine;
      assertThat(!this.#hasExpired(host), 'one owner', () => `${name} holds a lease that has expired in the hub`);
      const reclaimed = this.#reclaimed.get(host) ?? 0;
      assertThat(
        number >= reclaimed,
        'one owner',
        () => `${name} holds ${number} after a reclaim returned ${reclaimed}`,
      );
      for (const [sandbox, placedWith] of this.#daemonOf(machine).sandboxes) {
        if (this.#hasFencing && placedWith !== number) continue;
        assertThat(
          !owners.has(sandbox),
          'one owner',
          () => `${owners.get(sandbox)} and ${name} own sandbox ${sandbox}`,
        );
        owners.set(sandbox, name);
      }
    }
  }

  /** A replica's cache may lag behind another replica, so the row decides. The hub's API also catches up first. */
  #hasExpired(host: string): boolean {
    const { hub, replicas } = this.#world;
    if (hub.hub?.leases.describe(host)?.state !== 'expired') return false;
    return replicas.length === 1 || hub.sqlite.value(`select state from leases where host = '${host}'`) === 'expired';
  }

  /** The fencing number, while the daemon believes that it holds the lease. */
  heldNumber(machine: AgentMachine): number | null {
    const daemon = this.#daemonOf(machine);
    const reported = machine.state?.lease;
    if (reported !== undefined) {
      const before = daemon.lease?.fencingNumber ?? 0;
      const now = reported.fencingNumber;
      assertThat(now >= before, 'one owner', () => `the number of ${machine.name} fell from ${before} to ${now}`);
      if (now > before && now === this.#reclaimed.get(machine.host))
        this.#world.coverage.note('a reclaimed host returned');
      daemon.lease = reported;
    }
    const { state, fencingNumber } = describeLease(daemon, machine.clock.monotonic());
    return state === 'held' ? fencingNumber : null;
  }

  #daemonOf(machine: AgentMachine): Daemon {
    const daemon = this.#daemons.get(machine) ?? { lease: undefined, sandboxes: new Map() };
    this.#daemons.set(machine, daemon);
    return daemon;
  }
}
