/** What the hub stores about the old passwords of the original login. The rules are in `old-password.ts`. */

export interface OldPasswords {
  /** Disabled versions that the issuer destroys, and whose values the hub keeps. */
  readonly displaced?: readonly number[];
  /** By version: when it was last enabled after it had been displaced. */
  readonly restoredAtMs?: Readonly<Record<number, number | undefined>>;
  readonly detour?: Detour | undefined;
}

/** The time that programs spend on the second login for `secret enable`. */
export interface Detour {
  readonly version: number;
  /** Counts from when programs have left. `null`: that time has begun, or an operator has disabled the version. */
  readonly forMs: number | null;
  /** The id of the operator. */
  readonly by: string;
  /** The rotation that must end first. Any later one ends the detour. */
  readonly after: string;
  /** The hub started `after` for this detour, so a rollback of that rotation ends the detour. */
  readonly hasMoved: boolean;
  /** A restore ends the detour, because the backup may lack the end of the version. */
  readonly epoch: number;
}
