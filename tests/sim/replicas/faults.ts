/** Faults of one replica, and of the database that all replicas share. */

import { limits } from '@rollcall/core/limits';
import { migrations } from '@rollcall/hub/parts';
import type { HubMachine } from '../machines/hub-machine.ts';
import { COMMITTED } from '../machines/parked-database.ts';
import { isWanted } from '../scripts/script.ts';
import type { World } from '../world.ts';

/** Before the job lease moves, before the replica's row is removed, and after that. */
const DURATIONS_MS = [3_000, 15_000, 45_000];

/** The migration of the next release. */
const addTable: (typeof migrations)[number] = (db) =>
  db.schema.createTable('notes').addColumn('text', 'text').execute();
const nextRelease = [...migrations, Object.assign(addTable, { compatibleWith: migrations.length })];

export class ReplicaFaults {
  /** Since when each replica has been unable to reach the database. */
  readonly cutOffSinceMs = new Map<HubMachine, number>();
  /** How to end the current fault of each replica. */
  readonly #ends = new Map<HubMachine, () => void>();
  #troubledAtMs = 0;
  readonly #world: World;

  readonly #faults: Readonly<Record<string, (replica: HubMachine) => void>> = {
    'a replica is killed': (replica) => {
      replica.crash();
      this.#holdDown(replica);
    },
    'a replica is upgraded': (replica) => {
      replica.migrations = nextRelease;
      replica.stop();
      this.#holdDown(replica);
    },
    'a replica is paused': (replica) => {
      const { process } = replica;
      this.#world.scheduler.pause(process);
      this.#endLater(replica, () => this.#world.scheduler.resume(process));
    },
    'a replica is cut off': (replica) => this.#cutOff(replica, this.#world.dice.pick([0, limits.databaseAnswerMs])),
    'the database restarts': () => {
      for (const replica of this.#world.replicas) if (!this.#ends.has(replica)) this.#cutOff(replica, 0, 3_000);
    },
    'commits fail': (replica) => {
      const codes: Record<string, string> = { commit: 'POSTGRES_40001', [COMMITTED]: 'POSTGRES_ECONNRESET' };
      replica.link = {
        fail: (operation) => (this.#world.dice.chance(0.2) ? codes[operation] : undefined),
        delayMs: () => 0,
      };
      this.#endLater(replica, () => undefined);
    },
  };

  constructor(world: World) {
    this.#world = world;
  }

  /** For how long all replicas have been running without a fault. */
  get calmForMs(): number {
    return this.#world.scheduler.nowMs - this.#troubledAtMs;
  }

  /** Call after each step. */
  observe(): void {
    const world = this.#world;
    if (this.#ends.size > 0) world.storeFailedAtMs = world.scheduler.nowMs;
    if (this.#ends.size > 0 || world.replicas.some(({ hub }) => hub === undefined))
      this.#troubledAtMs = world.scheduler.nowMs;
  }

  /** Returns the name of the fault, if there was one. Faults of two replicas rarely overlap, so that rotations advance. */
  inject(replica: HubMachine, wanted?: string): string | undefined {
    const world = this.#world;
    if (world.faultsStopped || !replica.isUp || this.#ends.has(replica)) return undefined;
    if (this.#ends.size > 0 && world.dice.chance(0.8)) return undefined;
    const [name, fault] = world.dice.pick(Object.entries(this.#faults).filter(([one]) => isWanted(one, wanted)));
    world.record(`fault: ${name} (${replica.name})`);
    world.coverage.note(`fault: ${name}`);
    if (world.database.holder === replica.process) world.coverage.note('a fault hit an open transaction');
    fault(replica);
    return name;
  }

  heal(): void {
    for (const end of this.#ends.values()) end();
  }

  #holdDown(replica: HubMachine): void {
    replica.isHeldDown = true;
    this.#endLater(replica, () => {
      replica.isHeldDown = false;
      replica.start();
    });
  }

  /** Each statement fails after `delayMs`. */
  #cutOff(replica: HubMachine, delayMs: number, forMs?: number): void {
    replica.link = { fail: () => 'POSTGRES_ECONNRESET', delayMs: () => delayMs };
    this.cutOffSinceMs.set(replica, this.#world.scheduler.nowMs);
    this.#endLater(replica, () => this.cutOffSinceMs.delete(replica), forMs);
  }

  #endLater(replica: HubMachine, undo: () => void, forMs = this.#world.dice.pick(DURATIONS_MS)): void {
    const end = () => {
      if (this.#ends.get(replica) !== end) return;
      this.observe();
      this.#ends.delete(replica);
      this.#world.record(`the fault of ${replica.name} ends`);
      replica.link = undefined;
      undo();
    };
    this.#ends.set(replica, end);
    this.#world.scheduler.after(forMs, 'a fault ends', end);
  }
}
