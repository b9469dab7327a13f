/** What the agent asks of systemd and Compose for its connected units. */
import type { Earlier, Value } from '@rollcall/core/internal/managed-files';
import type { Properties } from '@rollcall/core/internal/units';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { FrontState, Order } from '@rollcall/run/internal/fronts';
import type { Activity, Ending, UnitFacts, UnitFile } from './unit-facts.ts';
import type { UnitMemory } from './unit-memory.ts';

/** `try-restart` leaves a unit alone that someone has just stopped. `renew` gives a stopped container its new settings. */
export type Request = 'try-restart' | 'restart' | 'reload' | 'renew';

/** A file with what finds its secret in a text. */
export interface KnownFile extends UnitFile {
  readonly secret: string;
  readonly values: ReadonlyMap<number, Value>;
  readonly earlier?: readonly Earlier[] | undefined;
  readonly hasHash: boolean;
}

export interface Question {
  readonly config: UnitConfig;
  readonly files: readonly KnownFile[];
  readonly memory: UnitMemory;
  readonly mayRestart: boolean;
}

/** One unit at one look. */
export interface Sight {
  readonly facts: UnitFacts;
  readActivity(): Promise<Activity>;
  /** `invocation` is the run that has ended. */
  readEnding(invocation: string | undefined): Promise<Ending>;
  /** Does not wait for the restart, which the next looks follow. */
  request(verb: Request): Promise<void>;
}

/** What starts and stops a unit: systemd, or Compose. */
export interface Supervisor {
  /** Starts no process. The result changes when the unit starts or ends. */
  glance(config: UnitConfig): Promise<string>;
  /** Resolves to the reason if it cannot. */
  show(question: Question): Promise<Sight | string>;
}

export interface KeyCommand {
  readonly unit: string;
  /** A line for the shell. */
  readonly script: string;
  /** By path: what the command sees instead of these files. */
  readonly contents: ReadonlyMap<string, Uint8Array>;
  /** They override those of the unit. */
  readonly variables?: Readonly<Record<string, string>>;
  readonly isLogged: boolean;
}

export interface Systemd {
  /** The kernel's monotonic clock, which systemd uses. */
  uptimeMs(): number;
  bootId(): string | undefined;
  /** Starts no process. The result changes when the unit starts or ends. */
  glance(unit: string): Promise<string>;
  /** `undefined` if systemd does not answer. */
  show(unit: string): Promise<Properties | undefined>;
  readActivity(properties: Properties): Promise<Activity>;
  /** `invocation` is the run that has ended. */
  readEnding(properties: Properties, invocation: string | undefined): Promise<Ending>;
  /** Does not wait for the restart, which the next looks follow. */
  request(verb: Exclude<Request, 'renew'>, unit: string): Promise<void>;
  /** `front` is its unit. Resolves to `undefined` if it does not answer. */
  orderFront(front: string, order: Order): Promise<FrontState | undefined>;
  /** Does not wait for the start, and leaves a running front alone. */
  startFront(front: string): Promise<void>;
  modifiedAtMs(path: string): Promise<number | undefined>;
  /** Resolves to its exit status, or to `undefined` if it could not start or was killed. */
  runBeside(command: KeyCommand, signal: AbortSignal): Promise<number | undefined>;
}
