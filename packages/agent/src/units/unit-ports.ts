/** What the agent asks of systemd and Compose for its connected units. */
import type { Earlier, Value } from '@rollcall/core/internal/managed-files';
import type { Properties } from '@rollcall/core/internal/units';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { Activity, Driver, Ending, Request, RestartState } from '@rollcall/restarts/internal/engine';
import type { UnitFile, UnitMemory, UnitObservation } from '@rollcall/restarts/internal/units';
import type { FrontState, Order } from '@rollcall/run/internal/fronts';
import type { RunOptions, RunOutcome } from '../token-files/ports.ts';

/** A file with what finds its secret in a text. */
export interface KnownFile extends UnitFile {
  readonly secret: string;
  readonly values: ReadonlyMap<number, Value>;
  readonly earlier?: readonly Earlier[] | undefined;
  readonly hasHash: boolean;
  /** What the whole file contains with this holding. Absent if that version is no longer accepted. */
  readonly content?: Uint8Array | undefined;
}

/** What a driver needs to know for one observation. */
export interface Question {
  readonly config: UnitConfig;
  readonly files: readonly KnownFile[];
  readonly memory: UnitMemory;
  readonly mayRestart: boolean;
  /** Returns the front that holds the requests of another connected unit. */
  readonly frontOf: (unit: string) => string | undefined;
}

/** Longer than the agent waits for a write, and shorter than a front holds requests by default. */
export const FALLBACK_START_MS = 45_000;

export interface UnitDriver extends Driver<UnitObservation> {
  /** `renew` gives a stopped container its new settings. */
  apply(state: RestartState<unknown>, request: Request | 'renew' | undefined): Promise<void>;
}

/** What starts and stops a unit: systemd, or Compose. */
export interface Supervisor {
  /** Starts no process. The result changes when the unit starts or ends. */
  changeMarker(config: UnitConfig): Promise<string>;
  driverFor(question: Question): UnitDriver;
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
  changeMarker(unit: string): Promise<string>;
  /** `undefined` if systemd does not answer. */
  show(unit: string): Promise<Properties | undefined>;
  readActivity(properties: Properties): Promise<Activity>;
  /** `invocation` is the run that has ended. */
  readEnding(properties: Properties, invocation: string | undefined): Promise<Ending>;
  /**
   * Does not wait for systemd. `restart` and `start` also start the `tied` units. After `stop`, systemd itself starts a system
   * unit and its `tied` units if nobody has started it within {@link FALLBACK_START_MS}.
   */
  request(verb: Request, unit: string, tied?: readonly string[]): Promise<void>;
  /** Runs a line for the shell as root. */
  runDrain(unit: string, script: string, limit: Pick<RunOptions, 'timeoutMs' | 'signal'>): Promise<RunOutcome>;
  /** `front` is its unit. Resolves to `undefined` if it does not answer. */
  orderFront(front: string, order: Order): Promise<FrontState | undefined>;
  /** Does not wait for the start, and leaves a running front alone. */
  startFront(front: string): Promise<void>;
  modifiedAtMs(path: string): Promise<number | undefined>;
  /** Resolves to `undefined` if the file cannot be read. A file of a user unit is read as that user. */
  readFile(path: string, unit: string): Promise<Buffer | undefined>;
  /** Resolves to its exit status, or to `undefined` if it could not start or was killed. */
  runBeside(command: KeyCommand, signal: AbortSignal): Promise<number | undefined>;
}
