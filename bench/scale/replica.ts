/** Starts a hub in a separate process. */
import { startProcess } from '../heartbeat/process.ts';
import type { ReplicaAnswers } from './server.ts';

export interface HubLocation {
  readonly dir: string;
  readonly database?: string;
  readonly kekFile?: string;
}

export type Replica = Awaited<ReturnType<typeof startReplica>>;

export async function startReplica(
  options: HubLocation & { readonly heartbeatMs?: number; readonly dashboard?: string },
) {
  const child = startProcess<ReplicaAnswers>('../scale/server.js', [JSON.stringify(options)], undefined);
  const address = await child.ask('started');
  return {
    ...child,
    address,
    /** Unlike `end`, lets the hub write what it has in memory. */
    stop: async () => {
      await child.ask('stop');
      await child.end();
    },
  };
}
