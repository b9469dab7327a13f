/** What the agent asks of systemd for its connected units. */
import type { Properties } from '@rollcall/core/internal/units';
import type { FrontState, Order } from '@rollcall/run/internal/fronts';
import type { Activity, Ending } from './unit-facts.ts';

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
  request(verb: 'try-restart' | 'restart' | 'reload', unit: string): Promise<void>;
  /** `front` is its unit. Resolves to `undefined` if it does not answer. */
  orderFront(front: string, order: Order): Promise<FrontState | undefined>;
  modifiedAtMs(path: string): Promise<number | undefined>;
  /** Resolves to its exit status, or to `undefined` if it could not start or was killed. */
  runBeside(command: KeyCommand, signal: AbortSignal): Promise<number | undefined>;
}
