/** The port through which `hub init`, `agent join` and `service connect` start daemons. */

import type { Systemd } from '@rollcall/agent/internal/units';
import type { DiversionFailure } from '@rollcall/run/internal/divert';
import type { Handshake, Offer } from '@rollcall/run/internal/tls';
import type { PortListener } from '../connect/plan/evaluate-ports.ts';
import type { Answer, Question, UnitSockets } from '../connect/prove/evaluate-move.ts';

export type DaemonName = 'hub' | 'agent';

export interface BackgroundCommand {
  /** The arguments of `rollcall`. */
  readonly args: readonly string[];
  readonly logFile: string;
  readonly pidFile: string;
  /** Overrides the inherited variables. `undefined` removes one. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

export interface BackgroundProcess {
  readonly pid: number;
  /** The last lines that the process wrote, or `undefined` while it runs. */
  outputIfExited(): Promise<readonly string[] | undefined>;
}

/** A line for the shell, with the user, directory, variables and sandbox of a unit. */
export interface UnitCommand {
  readonly unit: string;
  readonly script: string;
  /** They override those of the unit. */
  readonly variables: Readonly<Record<string, string>>;
}

/** The units that have opened each file. `undefined` stands for a process that had already ended, or is in no service. */
export type Openers = ReadonlyMap<string, ReadonlySet<string | undefined>>;

export interface Machine {
  /** Until the result is disposed, neither a signal nor a closed terminal ends the command. */
  holdInterrupts(): Disposable;
  /** `openers` is absent if the kernel does not tell, as in most containers. */
  watchOpeners<Result>(
    paths: readonly string[],
    during: () => Promise<Result>,
  ): Promise<{ readonly result: Result; readonly openers?: Openers }>;
  /** Resolves to its exit status, or to `null` if it could not start or was killed. Discards its output. */
  runAs(command: UnitCommand): Promise<number | null>;
  /** Whether systemd runs and knows the unit. */
  hasUnit(unit: string): Promise<boolean>;
  /** Resolves to its output. Throws `start_failed`. */
  systemctl(action: readonly string[], unit?: string): Promise<string>;
  /** Resolves to the agent's access to systemd, through which the restart engine works. */
  loadSystemd(): Promise<Systemd>;
  /** The words that start this `rollcall`. */
  ownCommand(): readonly string[];
  /** The addresses at which any process listens on this TCP port. */
  listenersAt(port: number): Promise<readonly string[]>;
  /** `tcp` has only the listeners at `ports`. */
  socketsOf(unit: string, ports: readonly number[]): Promise<UnitSockets>;
  /** Those at which other hosts may reach this one. */
  ownAddresses(): readonly string[];
  /** Waits for a greeting, or else sends a GET. Never rejects. */
  askPort(question: Question): Promise<Answer>;
  /**
   * Resolves to whether the server answers a ClientHello with a ServerHello or a TLS alert. Never rejects.
   * A closed port, or a server that stays silent for 3 seconds, counts as no TLS.
   */
  speaksTls(server: { readonly host: string; readonly port: number }): Promise<boolean>;
  /** Completes a TLS handshake with this offer, and sends no data. Never rejects. */
  askHandshake(server: { readonly host: string; readonly port: number }, offer: Offer): Promise<Handshake>;
  /** The listeners at this TCP port. Those of a process in the control group are its own. `pid` is in another network. */
  inspectPort(controlGroup: string, port: number, pid?: string): Promise<readonly PortListener[]>;
  /** The inodes of the sockets at this TCP port whose caller is in the control group too. */
  listOwnConnections(controlGroup: string, port: number, pid?: string): Promise<readonly string[]>;
  /** Resolves to the reason if the kernel cannot divert a port. */
  tryDiversion(): Promise<DiversionFailure | undefined>;
  /** A system user with its own group. Both can be repeated. */
  addUser(name: string): Promise<void>;
  removeUser(name: string): Promise<void>;
  /** The process outlives this command and its terminal. */
  startInBackground(command: BackgroundCommand): Promise<BackgroundProcess>;
  /** Stops the process in the pid file if it still runs this command, and waits until it has exited. */
  stopInBackground(command: BackgroundCommand): Promise<void>;
}
