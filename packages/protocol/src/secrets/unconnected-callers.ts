/** The field of a scan and a plan that lists the callers on hosts where no program is connected. */
import { limits } from '@rollcall/core/limits';
import { Type } from 'typebox';
import { nullable } from '../schema/nullable.ts';
import { hostId, networkAddress, sentence, time } from '../schema/text-kinds.ts';

/** Newest first, and absent if there are none. `host` is `null` if the address identifies no host. */
export const unconnectedCallers = Type.Optional(
  Type.Array(
    Type.Object({
      host: nullable(hostId()),
      address: networkAddress(),
      userAgent: sentence(limits.userAgentCharacters),
      at: time(),
    }),
  ),
);
