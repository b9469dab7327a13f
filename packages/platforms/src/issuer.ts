/** What the agent needs from a system that checks a credential. Every operation is safe to repeat. */

import type { UsageGap } from '@rollcall/core/issuers';
import type { Admission, AdmissionRecord } from './admission.ts';
import type { Tally } from './counters.ts';
import type { LogPosition } from './log-follower.ts';

export interface Issuer {
  /** The name that operators see: at most 16 letters and digits. `manual` tells the hub that operators supply the values. */
  readonly kind: string;
  /** Absent if an operator makes these changes by hand. */
  readonly changes?: Changes;
  /** Whether the system accepts the value. Throws if it gives no clear answer. */
  test(value: string): Promise<boolean>;
  /** Throws what would make `create` fail now. Changes nothing. Only meaningful while `current` is the only enabled version. */
  check?(current: string, course?: Course): Promise<void>;
  /** After a test: `false` if `check` would only repeat that test. */
  hasCheck?(): boolean;
  /** What works with `current`, and will not during or after a rotation. Each is a sentence with its remedy, and blocks nothing. */
  warn?(current: string, course: Course & Leniency): Promise<readonly string[]>;
  /** Present if programs are better off with one of the logins, so that a rotation should end there. */
  readonly original?: OriginalLogin | undefined;
  /** The credentials that the system accepts now, or `undefined` if it cannot tell. `known` starts with the current value. */
  list?(known: readonly string[]): Promise<readonly ListedCredential[] | undefined>;
  /** Throws if callers could not work with this accepted value, or would lose a privilege of `before`. May throw `NotYet`. */
  assertUsable?(
    value: string,
    before: string | undefined,
    haste?: { readonly isLeak?: boolean } & Leniency,
  ): Promise<void>;
  /** Passes each use since the last call to `note`, oldest first. */
  usage(
    versions: readonly HeldVersion[],
    cursor: UsageCursor,
    note: (use: Use) => void,
    situation?: Leniency & { readonly phase?: string | null },
  ): Promise<Coverage>;
  /** Whether callers of `before` get in with `value` from their addresses. Called after `usage`. */
  admits?(value: string, before: string): Promise<Admission>;
  close?(): Promise<void>;
}

export interface OriginalLogin {
  readonly name: string;
  /** Never throws. */
  isLoginOf(value: string): boolean;
}

export interface Course {
  /** Another login is used only in passing: from there, `create` must choose the original one. Otherwise logins alternate. */
  readonly returns?: boolean | undefined;
}

export interface Leniency {
  /** Set for a secret of 0.3: a disconnected standby only causes a warning. */
  readonly isLenient?: boolean;
}

export interface ListedCredential {
  /** The system's own name for it, such as a role or a key id. */
  readonly id: string;
  /** Whether it is one of the values given to `list`. */
  readonly isKnown: boolean;
}

export interface Changes {
  /** A repeated attempt must leave only one new credential. */
  create(current: string, attempt: Attempt): Promise<string>;
  /** The login of the value may have had another password since. */
  enable(value: string): Promise<void>;
  disable(value: string, ending: Ending): Promise<void>;
  destroy(value: string, ending: Ending): Promise<void>;
}

/** Stored before the first call of `create`, and the same in each repetition. */
export interface Attempt extends Course {
  /** 32 random bytes in hex. */
  readonly seed: string;
  readonly sinceMs: number;
  /** Not stored, because a leak can take over a rotation. */
  readonly isLeak?: boolean;
}

export interface Ending {
  /** The values that must keep working. */
  readonly keep: readonly string[];
  readonly isUrgent: boolean;
  /** No call has ended this value yet, so it may have sessions even if somebody else has removed it. */
  readonly isFirst?: boolean;
  /** One of `keep` will end urgently too. Sessions that cannot be told from its own may stay until then. */
  readonly keepsUrgent?: boolean;
  /** A rollback waits for this call. */
  readonly isRollback?: boolean;
}

export interface HeldVersion {
  readonly version: number;
  readonly value: string;
}

export interface Use {
  readonly version: number;
  readonly address: string;
  readonly userAgent: string;
  readonly open?: number;
  /** Set for refusals, which are not uses: how many logins with the user of this version were refused. Never the issuer's own tests. */
  readonly refused?: number;
  /** The source names no program, and a host's test of a login would look the same. */
  readonly mayBeTest?: boolean;
}

/** How far an issuer has read. It updates this in place, and the agent stores it together with the uses. */
export interface UsageCursor {
  admission?: AdmissionRecord;
  log?: LogPosition | undefined;
  /** Digests of the uses that a command listed last. */
  listed?: readonly string[];
  /** The last reading of each source of counters. */
  counters?: Readonly<Record<string, Tally>>;
  unseen?: UnseenLogins;
  /** Set when uses were missed, so that the quiet window starts again. */
  hasMissed?: boolean;
}

/** For a system that counts logins without naming their users. */
export interface UnseenLogins {
  /** The last one of each server, and the phase at that time. */
  readonly readings: Record<string, LoginReading>;
  phase: string;
  count: number;
  /** When `count` last grew. */
  lastMs: number;
  /** A server that has lost its counts during this rotation. */
  resetAt?: string | undefined;
}

export interface LoginReading {
  readonly all: LoginCounts;
  readonly own: LoginCounts;
  /** The highest id of a connection, and the ids of those that have yet to log in. */
  readonly lastId: number;
  readonly waiting: readonly string[];
}

export interface LoginCounts {
  /** Changes when the counts start again. */
  readonly epoch: string;
  readonly connections: number;
  readonly logins: number;
}

export interface Coverage {
  readonly delayMs: number;
  readonly gaps: readonly UsageGap[];
}
