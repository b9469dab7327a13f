/**
 * The report of a rotation, as `--json` prints it. `null` means that the audit log does not have the fact.
 *
 * Verification derives and renders a report again, and compares the result. So once a format is released, the same records must
 * always give the same JSON and the same page. A change needs a new format beside this one.
 */
import type { Bounded, Group, ItemRow, RefusalRow, Search, Usage } from './phase-evidence.ts';
import type { LogRecord } from './read-record.ts';

export const REPORT_FORMAT = 'rollcall-rotation-report/1';

export interface RotationReport {
  readonly format: string;
  readonly trustDomain: string;
  /** The id of the first leg. */
  readonly rotation: string;
  readonly secret: string;
  readonly firstRecord: number;
  readonly lastRecord: number;
  readonly asOf: string;
  /** A database login has two: to a second login, and back. */
  readonly legs: readonly Leg[];
}

export interface Leg {
  readonly id: string;
  readonly kind: 'secret' | 'master_key' | 'authority' | 'auth_method';
  readonly from: number;
  readonly to: number;
  readonly reason: string;
  readonly outcome: 'running' | 'completed' | 'canceled' | 'superseded';
  readonly started: Act & { readonly cause: 'operator' | 'schedule' | 'first_leg' | 'hub' };
  readonly endedAt: string | null;
  readonly deadline: string | null;
  readonly phases: readonly (Act & { readonly phase: string; readonly because: string })[];
  readonly usage: (Usage & { readonly version: number; readonly at: string }) | null;
  readonly refusals: (Bounded<RefusalRow> & { readonly version: number }) | null;
  readonly search: (Search & { readonly version: number; readonly at: string }) | null;
  /** What phases ended without, and who answered for it. Has the state `confirmed` too: an operator ended the phase. */
  readonly risks: readonly Risk[];
  readonly exclusions: readonly (Act & { readonly names: readonly string[]; readonly reason: string | null })[];
  /** Pool hosts that left or expired, if any. One that took evidence with it is also among the risks. */
  readonly departed?: Group;
  readonly events: readonly (Act & Pick<LogRecord, 'action' | 'details'>)[];
  readonly notProven: readonly Gap[];
}

export interface Act {
  readonly record: number;
  readonly at: string;
  readonly by: LogRecord['actor'];
}

export interface Risk extends ItemRow {
  readonly phases: readonly string[];
}

export interface Gap {
  readonly code: string;
  readonly text: string;
}
