/** What the owner of a restart tells the engine about the program's files, and what it gets back. */
import type { Failure, Method, Request, RestartState } from './state.ts';
import type { Timings } from './timings.ts';

/** The owner decides when a restart begins, and writes the files in the state `writing`. */
export interface Goal<Versions> {
  readonly timings: Timings;
  /** Identifies the wanted versions. The count of failures starts again when it changes. */
  readonly target: string;
  /** A deadline has passed. Loading the new version then matters more than keeping the program up. */
  readonly isUrgent: boolean;
  /** What the files contain now. */
  readonly written: Versions;
  /** Returns whether the files contain the wanted versions, or those of `rollbackTo`. `isStopped`: the engine has stopped the program. */
  isWritten(rollbackTo: Versions | undefined, isStopped: boolean): boolean;
  /** Returns whether the files can return to these versions, and whether that would change them. */
  canRollBack(to: Versions): boolean;
  /** Returns a phrase if the new run has damaged a file that changed since `baseline`. The attempt then fails, even if that run is healthy. */
  findDamage?(baseline: Versions): string | undefined;
  /** Turns a phrase such as `exited with status 1` into the cause of a failure. By default, the phrase is the cause. */
  describeFailure?(phrase: string, baseline: Versions): string;
  /** The program starts only while its port is closed, so its front does not hold requests. */
  readonly needsClosedPort?: boolean;
  /** Absent if the owner cannot prove what a reload has loaded. */
  readonly reload?: ReloadGoal<Versions> | undefined;
}

export interface ReloadGoal<Versions> {
  /** A reload can load what the files contain now. */
  readonly isPossible: boolean;
  /** An earlier reload has given the current run a new version. */
  readonly hasWorked: boolean;
  /** Returns whether the current run has shown that it uses these versions. */
  hasLoaded(written: Versions): boolean;
}

/** What the engine has learned about a program. The owner remembers it for later restarts. */
export type Trait =
  /** A reload does not load a new version. */
  | 'ignoresReload'
  /** It starts only while its port is closed. Some servers first call their own port. */
  | 'needsClosedPort';

/** How an attempt or a rollback has finished. */
export type Outcome<Versions> =
  | {
      readonly is: 'healthy';
      readonly method: Method;
      readonly written: Versions;
      /** From the request until the program was ready. */
      readonly tookMs: number;
    }
  | { readonly is: 'stopped' }
  /** `phrase` completes the sentence "The program ...". */
  | { readonly is: 'failed'; readonly phrase: string; readonly failure: Failure };

export interface Transition<Versions> {
  readonly state: RestartState<Versions>;
  /** The owner stores `state` first, and then passes this to the driver. */
  readonly request?: Request | undefined;
  readonly outcome?: Outcome<Versions> | undefined;
  readonly learned?: Trait | undefined;
}
