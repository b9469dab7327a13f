/** What a driver reports about a program. The engine decides from this alone, whatever starts and stops the program. */

/** The state of a program according to its supervisor. */
export interface Status {
  /** `failed` includes the pause before the supervisor starts a crashed program again. */
  readonly state: 'starting' | 'running' | 'stopping' | 'inactive' | 'failed';
  /** Identifies the current or last run. It is empty if the supervisor has forgotten that run. */
  readonly invocation: string;
  /** The program may exit when it has nothing to do, as one that a socket starts does. */
  readonly isOnDemand: boolean;
  /** Nothing in its settings marks the program as a daemon, so it may be a task that exits when its work is done. */
  readonly mayFinish?: boolean;
  /** The supervisor has yet to finish a start, stop, restart or reload. */
  readonly isQueued: boolean;
  /** The supervisor has started the program again after a crash, since the last start that anyone requested. */
  readonly hasCrashed: boolean;
  readonly runningForMs: number;
  /** How long the program has been starting, if its supervisor sets no limit to that. Otherwise 0. */
  readonly hangsForMs: number;
  /** The last reload command has run, and has exited with an error. */
  readonly hasReloadFailed?: boolean;
  /** Docker supervises the program. */
  readonly hasContainers?: boolean;
  /** The result of a container's own health check. It is absent without one. */
  readonly isHealthy?: boolean;
}

/** What shows that a program works, beyond the state that its supervisor reports. */
export interface Activity {
  readonly addresses: readonly string[];
  readonly hasProcesses: boolean;
  /** Present if the kernel may have chosen the port of any listener at random, so that it differs in each run. */
  readonly ephemeral?: EphemeralPorts | undefined;
}

export interface EphemeralPorts {
  /** The first port of the kernel's range. */
  readonly first: number;
  /** How many ports in that range the program listens on. */
  readonly count: number;
}

export const NO_ACTIVITY: Activity = { addresses: [], hasProcesses: false };

/** How a run has exited. */
export interface Ending {
  /** Someone has asked the supervisor to stop the program. */
  readonly wasStopped: boolean;
  /** A phrase such as `exited with status 1`. */
  readonly exit: string | undefined;
}

/** What a front or a wrapper that holds the program's requests reports. */
export interface FrontStatus {
  /** The run that receives the traffic. */
  readonly serving?: string | undefined;
  /** That run rejects requests that the previous run accepted. */
  readonly isWorse?: boolean;
  /** The run that has no request left which a restart would break. */
  readonly drained?: string | undefined;
}

/** The progress of a command that a driver runs in the background. */
export type CommandResult =
  | { readonly is: 'running' }
  | { readonly is: 'succeeded' }
  /** `cause` is a phrase such as `exited with status 1`. */
  | { readonly is: 'failed'; readonly cause: string };

export interface ProgramObservation {
  readonly facts: Status;
  /** Present while the program has a process. */
  readonly activity?: Activity | undefined;
  /** Present if a run has exited since the last observation. */
  readonly ending?: Ending | undefined;
  /** Present if the program has a front, and that front has answered. */
  readonly front?: FrontStatus | undefined;
}

export interface Observation extends ProgramObservation {
  /** A monotonic clock. */
  readonly nowMs: number;
  /** The units that restart together with this one, by name. */
  readonly tied?: Readonly<Record<string, ProgramObservation>> | undefined;
  /** A front is starting, and the restart must wait until it can hold requests. */
  readonly awaitsFront?: boolean;
  /** The drain command, which the driver runs in the state `draining`. Absent if the program has none. */
  readonly drain?: CommandResult | undefined;
  /** The program's check, which the driver runs once the new run is ready. Absent if the program has none. */
  readonly check?: CommandResult | undefined;
}

/** Returns whether the program is starting, running or stopping. */
export function hasProcess({ state }: Status): boolean {
  return state !== 'inactive' && state !== 'failed';
}
