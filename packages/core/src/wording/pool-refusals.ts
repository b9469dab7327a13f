/** Why a machine cannot join its pool or return to it, and its way back. Only operators see these. */

import type { ReturnRefusal } from '../liveness/return.ts';

export type PoolRefusal = ReturnRefusal | 'instance_taken' | 'joined_before' | 'token_ended' | 'full' | 'copied';

export function describePoolRefusal(cause: PoolRefusal, pool: string, host: string): string {
  const redeem = 'Then run `rollcall agent join FILE --rejoin` on the machine.';
  const rejoin = `\`rollcall host rejoin ${host}\`. ${redeem}`;
  const remove = `\`rollcall host remove ${host}\`, and its agent joins again automatically. To keep what you assigned to this host, instead run ${rejoin}`;
  const newToken = `\`rollcall agent join FILE\` on the machine, with the current token or one from \`rollcall pool token ${pool}\`.`;
  const texts: Record<PoolRefusal, string> = {
    suspended: `The host ${host} is suspended. If you trust it again, run \`rollcall host resume ${host}\`.`,
    evicted: `The host ${host} is evicted. If you trust it again, run ${rejoin}`,
    banned: `The host ${host} is banned.`,
    removed: `The host ${host} has joined before, and was removed. If you trust it again, run \`rollcall host add ${host}\` and \`rollcall pool set ${pool} --add-hosts ${host}\`. ${redeem}`,
    taken: `The host ${host} is already registered, with another key. If this machine replaces it, run ${rejoin} Otherwise, join with an empty state directory and another --host.`,
    instance_taken: `The host ${host} is already registered, with another key. If the machine has a new disk or image, run ${remove} Machines that share one identity, as in a scale set, need a pool token.`,
    joined_before: `The machine ${host} has already joined with this identity. If it has left the pool or lost its disk, run ${remove}`,
    forgotten: `The host ${host} can no longer rejoin with its existing key. An agent with a JWT or pool token joins again automatically. Otherwise, run ${newToken}`,
    token_ended: `The pool token has expired, was replaced, or does not belong to this pool. Run ${newToken}`,
    full: `The pool is full. Raise its maximum: \`rollcall pool set ${pool} --max-hosts N\`.`,
    copied: `Another machine has a copy of the state directory of ${host}, probably from an image. The agent on that machine has stopped. Build the image without the state directory. To replace the copied key, run \`rollcall host rejoin ${host}\`, and \`rollcall agent join FILE --rejoin\` on the original machine.`,
  };
  return texts[cause];
}
