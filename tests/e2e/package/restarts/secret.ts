/** A token, and the commands with which an operator rotates it. */
import { hash } from 'node:crypto';
import type { RotationStatus } from '@rollcall/protocol';
import { waitUntil } from '../../harness/wait-until.ts';
import { type Host, PATIENCE_MS } from './host.ts';

export class Secret {
  readonly name: string;
  /** The value of version 1. */
  readonly first: string;
  readonly #hubHost: Host;

  constructor(hubHost: Host, name: string) {
    this.#hubHost = hubHost;
    this.name = name;
    this.first = hash('sha256', name).slice(0, 40);
  }

  /** Imports the token for the hub's host and `others`, and waits until their agents have received it. */
  async import(...others: readonly Host[]): Promise<void> {
    const hosts = [this.#hubHost, ...others];
    const users = hosts.map(({ name }) => name).join(' ');
    await this.#hubHost.run(`echo ${this.first} | rollcall secret import ${this.name} --file - --format keep --used-by ${users}
      rollcall secret policy ${this.name} --unattended`);
    await this.accept('no_service');
    const findDelivery = `journalctl -u rollcall-agent -o cat | grep -F '"of":"${this.name}"'`;
    for (const host of hosts) await host.waitForOutput(findDelivery, /the agent applied a delivery/);
  }

  /** Accepts an unverified item for all rotations. */
  async accept(code: string): Promise<void> {
    await this.#hubHost.run(
      `rollcall rotation accept ${this.name} ${code} --for all --reason 'The test asks the program'`,
    );
  }

  /** Starts a rotation. By default, it runs to its end without an operator. */
  async rotate(flags = '--auto all'): Promise<void> {
    await this.#hubHost.run(`rollcall rotation start ${this.name} ${flags}`);
  }

  /** Rolls the rotation back, and waits until that has finished. */
  async rollBack(): Promise<void> {
    await this.startRollback();
    await this.waitForPhase('rolled_back');
  }

  /** Rolls the rotation back, and does not wait. */
  async startRollback(): Promise<void> {
    await this.#hubHost.run(`rollcall rotation rollback ${this.name} --reason test --yes`);
  }

  /** Resolves to the status of the latest rotation, once it satisfies `matches`. A timeout shows the last phase and blockers. */
  waitForStatus(what: string, matches: (status: RotationStatus) => boolean): Promise<RotationStatus> {
    let last: RotationStatus | undefined;
    const probe = async (): Promise<RotationStatus | false> => {
      last = await this.#hubHost.askHub<RotationStatus>(`/v1/rotations/${this.name}`);
      return matches(last) && last;
    };
    const story = (): string => JSON.stringify([last?.rotation.phase, last?.blockers, last?.unverified]);
    return waitUntil(`the rotation of ${this.name} ${what}`, probe, { withinMs: PATIENCE_MS, everyMs: 1_000, story });
  }

  async waitForPhase(phase: RotationStatus['rotation']['phase']): Promise<void> {
    await this.waitForStatus(`is in the phase ${phase}`, ({ rotation }) => rotation.phase === phase);
  }
}
