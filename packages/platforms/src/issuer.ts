/**
 * The interface between the agent and a system that checks a credential, such as a database or an API provider. An
 * issuer is the component of one agent that creates and disables the credentials of one secret in such a system. The
 * implementations are in `issuers/`.
 *
 * In a rotation, the agent calls `changes.create` for a new value and verifies it with `test` and `assertUsable`. While
 * programs switch, `usage` shows who still uses the old value, which must stay unused for the quiet window. Then the
 * agent calls `changes.disable`, and later `changes.destroy`. Every operation must be safe to repeat.
 */

import type { UsageGap } from '@rollcall/core/issuers';
import type { Admission, AdmissionRecord } from './admission.ts';
import type { Tally } from './counters.ts';
import type { LogPosition } from './log-follower.ts';

export interface Issuer {
  /**
   * The type of issuer that operators see: at most 16 letters and digits. `manual` tells the hub that operators supply
   * the values.
   */
  readonly kind: string;
  /** The operations that modify the system. Absent if an operator makes these changes by hand. */
  readonly changes?: Changes;
  /** Returns whether the system accepts the value. Throws if the system gives no clear answer. */
  test(value: string): Promise<boolean>;
  /**
   * Throws the error that would make `create` fail now, without changing anything. The result is meaningful only while
   * `current` is the only enabled version.
   */
  check?(current: string, course?: Course): Promise<void>;
  /** Returns `false` if `check` would do nothing but repeat `test`. Call it after `test`. */
  hasCheck?(): boolean;
  /**
   * Returns warnings about things that work with `current`, but will not work during or after a rotation. Each warning
   * includes its remedy. Warnings do not block a rotation.
   */
  warn?(current: string, course: Course & Leniency): Promise<readonly string[]>;
  /**
   * The login on which a rotation should finish. Present if the issuer switches between several logins, and one of them
   * is better for programs to use.
   */
  readonly original?: OriginalLogin | undefined;
  /**
   * Returns the credentials that the system currently accepts, or `undefined` if it cannot tell. `known` contains the
   * values that Rollcall knows, starting with the current one.
   */
  list?(known: readonly string[]): Promise<readonly ListedCredential[] | undefined>;
  /**
   * Throws if callers could not work with `value` although the system accepts it, or would lose a privilege that the
   * previous value `before` has. Throws `NotYet` for a problem that should resolve itself, such as replication lag.
   */
  assertUsable?(
    value: string,
    before: string | undefined,
    haste?: { readonly isLeak?: boolean } & Leniency,
  ): Promise<void>;
  /**
   * Calls `note` for each use of `versions` since the previous call, oldest first, and advances `cursor`. Returns how
   * complete and how timely this information is. `situation.phase` is the phase of the running rotation.
   */
  usage(
    versions: readonly HeldVersion[],
    cursor: UsageCursor,
    note: (use: Use) => void,
    situation?: Leniency & { readonly phase?: string | null },
  ): Promise<Coverage>;
  /** Reports whether the callers of `before` can log in with `value` from their addresses. Called after `usage`. */
  admits?(value: string, before: string): Promise<Admission>;
  close?(): Promise<void>;
}

export interface OriginalLogin {
  readonly name: string;
  /** Returns whether the credential `value` uses this login. Never throws. */
  isLoginOf(value: string): boolean;
}

/** How a rotation moves between the logins of a database. */
export interface Course {
  /**
   * If true, other logins are only temporary: when the current value uses one of them, `create` must choose the
   * original login. Otherwise, successive rotations alternate between the logins.
   */
  readonly returns?: boolean | undefined;
}

export interface Leniency {
  /** Set for a secret or a hub from release 0.3. A disconnected standby then causes a warning instead of blocking. */
  readonly isLenient?: boolean;
}

export interface ListedCredential {
  /** The system's own name for the credential, such as a role or a key id. */
  readonly id: string;
  /** Whether the credential is one of the values that were passed to `list`. */
  readonly isKnown: boolean;
}

export interface Changes {
  /**
   * Creates a credential to succeed `current`, and returns its value. Repeating the call with the same `attempt` must
   * leave only one new credential.
   */
  create(current: string, attempt: Attempt): Promise<string>;
  /** Makes a disabled value work again. Its login may have been given another password in the meantime. */
  enable(value: string): Promise<void>;
  /** Makes the system reject the value, in a way that `enable` can undo. */
  disable(value: string, ending: Ending): Promise<void>;
  /** Removes the value from the system permanently. */
  destroy(value: string, ending: Ending): Promise<void>;
}

/** Identifies one request for a new value. It is stored before the first `create`, and is the same in each retry. */
export interface Attempt extends Course {
  /** 32 random bytes in hex. */
  readonly seed: string;
  /** When the attempt started. */
  readonly sinceMs: number;
  /** Whether the rotation responds to a leak. It is not stored, because a leak can be reported during a rotation. */
  readonly isLeak?: boolean;
}

/** The options for disabling or destroying a value. */
export interface Ending {
  /** The values that must keep working. */
  readonly keep: readonly string[];
  /** Whether the value's open sessions must be closed too, as after a leak. */
  readonly isUrgent: boolean;
  /**
   * Whether no earlier call has disabled or destroyed this value. It may then still have open sessions, even if someone
   * else has already removed it from the system.
   */
  readonly isFirst?: boolean;
  /**
   * Whether one of the values in `keep` will also be disabled urgently. Sessions that cannot be distinguished from the
   * sessions of that value may stay open until then.
   */
  readonly keepsUrgent?: boolean;
  /** Whether a rollback is waiting for this call. */
  readonly isRollback?: boolean;
}

/** A version of the secret whose value the agent knows. */
export interface HeldVersion {
  readonly version: number;
  readonly value: string;
}

/** A client's use of one version, such as a login or a set of open connections. */
export interface Use {
  readonly version: number;
  readonly address: string;
  readonly userAgent: string;
  /** The number of connections that the client currently has open with this version. */
  readonly open?: number;
  /**
   * If set, this entry reports rejected logins instead of a use: the number of logins with this version's user that the
   * system rejected. It never includes the issuer's own tests.
   */
  readonly refused?: number;
  /** Whether this could be a host's login test, because the source of the data does not identify the program. */
  readonly mayBeTest?: boolean;
}

/**
 * How far an issuer has read the system's usage data. The issuer updates this object in place, and the agent stores it
 * together with the uses.
 */
export interface UsageCursor {
  /** The logins that the server has allowed or rejected, by user and address, as evidence for `admits`. */
  admission?: AdmissionRecord;
  log?: LogPosition | undefined;
  /** Digests of the uses that a command issuer listed in its previous response. */
  listed?: readonly string[];
  /** The previous reading of each source of counters. */
  counters?: Readonly<Record<string, Tally>>;
  unseen?: UnseenLogins;
  /** Set when uses may have been missed, so that the quiet window starts again. */
  hasMissed?: boolean;
}

/** Tracks logins whose user is unknown, for a system such as Redis that counts logins without recording users. */
export interface UnseenLogins {
  /** The previous reading of each server. */
  readonly readings: Record<string, LoginReading>;
  /** The phase of the rotation at the previous reading. */
  phase: string;
  /** The number of logins whose user is unknown. */
  count: number;
  /** When `count` last increased. */
  lastMs: number;
  /** The name of a server that has lost its counters during this rotation. */
  resetAt?: string | undefined;
}

export interface LoginReading {
  /** The server's own counters, which cover all clients. */
  readonly all: LoginCounts;
  /** The connections and logins that the issuer itself has made. */
  readonly own: LoginCounts;
  /** The highest id of an open connection. */
  readonly lastId: number;
  /** The ids of the open connections that have not logged in yet. */
  readonly waiting: readonly string[];
}

export interface LoginCounts {
  /** Changes when the counters are reset. */
  readonly epoch: string;
  readonly connections: number;
  readonly logins: number;
}

/** How reliable the uses are that `usage` has reported. */
export interface Coverage {
  /** The longest time between a use and its appearance in the system's usage data. */
  readonly delayMs: number;
  /** The reasons why the issuer may not see every use. Empty if it sees all of them. */
  readonly gaps: readonly UsageGap[];
}
