/** What a kind of secret is, as plain data. The command line and the dashboard load profiles without the rules. */
import type { ErrorCode } from '../errors.ts';

export interface KindProfile<Name extends string = string> {
  /** The `kind` in JSON output. */
  readonly name: Name;
  readonly words: Words;
  /** The fields that its declaration may have, besides `use` and `format`. A `lifetime` is then required. */
  readonly takes: readonly ('lifetime' | 'list' | 'expires')[];
  /** The operations that the hub refuses. A kind lacks one only for a reason in its nature. */
  readonly unsupported: Partial<Record<Capability, Unsupported>>;

  /** Who creates the next version. */
  readonly source: 'hub' | 'operator' | 'issuer' | 'nobody';
  /** Without a declared format, the hub generates its own tokens (`rcf`), or values like the present one (`keep`). */
  readonly defaultFormat: 'rcf' | 'keep';

  /** Programs send it in requests, so it has callers and a quiet window. */
  readonly isSent: boolean;
  /** A system outside the fleet checks it. So neither hub nor listeners accept it, and that system may keep its hash. */
  readonly isCheckedElsewhere: boolean;
  /** Stored data may need any version, so only an operator's command destroys one. */
  readonly keepsVersions: boolean;
  /** Data that a program has written can be read only with the same version, even if that version has leaked. */
  readonly locksData: boolean;
  /** Unverified items stop its rotations, even on a hub with `unverified: warn`. */
  readonly isAlwaysStrict: boolean;
}

interface Words {
  /** In lists of secrets, such as "signing key". */
  readonly label: string;
  /** Explains its use, where an operator chooses one. */
  readonly meaning: string;
  /** Follows its use in `secret show`. */
  readonly note?: string;
  /** Completes "the old version is accepted until". */
  readonly acceptedUntil: string;
  /** What a rotation waits for after the switch. `span` is `KindPlan.observeMs` in words. */
  wait(span: string): string;
}

export type Capability =
  | 'plan'
  | 'rotate'
  | 'rehearse'
  | 'schedule'
  | 'roll_back'
  | 'leak'
  | 'restore'
  | 'host_loss'
  | 'delete';

export interface Unsupported {
  readonly code: ErrorCode;
  readonly reason: string;
}
