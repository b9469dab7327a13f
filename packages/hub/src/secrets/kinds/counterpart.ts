/** What a system outside the fleet adds to a rotation, if it checks the secret. Only an issued login has one. */

import { RollcallError } from '@rollcall/core/errors';
import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import type { Answer } from '@rollcall/core/internal/return-hosts';
import type { Blocker, Caller, Participant, Rotation } from '@rollcall/core/rotation';
import type { PlanAnswer } from '@rollcall/protocol';
import type { Db } from '../../database/schema.ts';
import type { IssuerRecord } from '../issued-login/issuer-record.ts';

/** Each instance reflects the moment at which it was read. */
export interface Counterpart {
  /** The stored record, for reports and for the steps of `operations/issued-login`. */
  readonly issuer?: IssuerRecord;
  /** How late it learns of a use. */
  readonly delayMs: number;
  /** It takes part as a service, and names its callers whose last use had the retiring version. */
  observe(rotation: Rotation | null): {
    readonly participants: readonly Participant[];
    readonly callersBehind: readonly Caller[];
  };
  /** Its callers that have not left this version. */
  listCallersOf(version: number): readonly Caller[];
  /** Its callers with a connection that is still open. */
  listSessions(): readonly Caller[];
  /** Which versions it accepts, as if it had been probed. */
  answer(rotation: Rotation): Answer | undefined;
  /** These come before all other blockers. `excused`: see `EvidencePolicy`. */
  findBlockers(
    rotation: Rotation,
    participants: readonly Participant[],
    excused: ReadonlySet<string>,
  ): readonly Blocker[];
  /** Whether a caller is locked out until this rotation ends, so that allowed hours must not delay it. */
  isUrgent(db: Db): Promise<boolean> | false;
  /** Its blockers and fields in `rotation plan`. */
  plan(
    nowMs: number,
  ): { readonly blockers: readonly Blocker[] } & Pick<PlanAnswer, 'issuer' | 'originalLogin' | 'refusal'>;
}

export const NO_COUNTERPART: Counterpart = {
  delayMs: 0,
  observe: () => ({ participants: [], callersBehind: [] }),
  listCallersOf: () => [],
  listSessions: () => [],
  answer: () => undefined,
  findBlockers(rotation) {
    // Only a counterpart keeps a rotation without its new version from advancing, so its record must have been lost.
    if (awaitsValue(rotation))
      throw new RollcallError('store_unreadable', { table: 'meta', row: `issuer ${rotation.secret}` });
    return [];
  },
  isUrgent: () => false,
  plan: () => ({ blockers: [] }),
};
