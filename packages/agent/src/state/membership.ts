/** What the host of a pool needs to return to it. */

import * as decode from '@rollcall/core/internal/decode';
import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';

export type Membership = ReturnType<typeof poolMembership>;
export const poolMembership = decode.object({
  pool: parseSecretName,
  /** Signed by the hub, and opaque to the agent. */
  ticket: decode.text(limits.statementMaxBytes),
  /** Tells the hub whether the ticket is current. */
  stamp: decode.optional(decode.text(200)),
  /** `stopped`: the host left when its agent stopped. `forgotten`: the hub has told it to join again. */
  away: decode.ifOneOf(['stopped', 'forgotten']),
});
