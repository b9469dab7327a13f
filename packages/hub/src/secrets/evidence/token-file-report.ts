/** A token file in the stored report of a host. */
import type { Program, Reencrypter } from '@rollcall/core/internal/run';
import type { CoverageGap } from '@rollcall/core/rotation';
import type { StoreReport } from '@rollcall/protocol';

export interface TokenFileReport {
  readonly secret: string;
  readonly name: string;
  readonly problem: string | null;
  /** The revision for which the agent last reloaded the programs that read the file; `null`: unknown. */
  readonly reloadedRevision: number | null;
  /** When the hub learned of that reload. Only in the phases whose scans wait for it. */
  readonly reloadedAtMs?: number;
  /** The version in the file; `null`: none that the hub knows. */
  readonly holds: number | null;
  /** Absent if the agent is too old to say. */
  readonly checksTokens?: boolean;
  readonly restartsAtSwitch?: boolean;
  /** Only for a key. */
  readonly hasList?: boolean;
  readonly inPlace?: boolean;
  readonly hasSecondary?: true;
  readonly path?: string;
  /** `unread` or `unknown`, as in the heartbeat. */
  readonly reads?: string;
  readonly onlySigns?: boolean;
  readonly reencrypters?: readonly Reencrypter[];
  /** The programs that take turns to restart, with those that are missed. */
  readonly programs?: readonly ProgramRecord[];
  /** The ids of its connected units that are stopped, which `programs` leaves out. */
  readonly stoppedUnits?: readonly string[];
  /** A wrapper from before 0.5 restarts its program without a turn. */
  readonly skipsTurns?: true;
  /** The hub has added it at an adoption, and the agent has not reported since. */
  readonly isExpected?: boolean;
  /** The latest rotation during which the file was paused, and the name of its program then. It outlasts the pause. */
  readonly pausedDuring?: { readonly rotation: string; readonly program: string };
  readonly cause?: string;
  readonly store?: StoreReport;
  readonly gaps?: readonly CoverageGap[];
}

export interface ProgramRecord extends Program {
  /** Of the assignment that `isBehind` refers to. */
  readonly revision: number | null;
  /** Since when it has not answered its probe, since it was last restarted. */
  readonly silentSinceMs?: number | undefined;
  /** An agent from before 0.5 reports no programs, so the hub has inferred this one from its token file. */
  readonly isInferred?: true;
}
