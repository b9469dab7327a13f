import type { Answers } from '@rollcall/core/internal/credentials';

export interface OpenedCredential {
  /** Asks on a terminal what neither the flags nor `assumed` say. */
  readonly read: (assumed?: Answers) => Promise<string>;
  /** The value that release 0.3.0 imported with the same flags, if any. */
  readonly asBefore?: string | undefined;
}
