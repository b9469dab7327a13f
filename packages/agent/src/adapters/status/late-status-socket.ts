/** Lets the agent run without its status socket while the disk is unwritable, and creates the socket later. */
import type { Log } from '@rollcall/core/ports';
import type { AgentState } from '../../state/agent-state.ts';
import { isUnwritable } from '../state/late-lock.ts';
import type { StatusSocket } from './status-socket.ts';

export interface LateStatusSocket extends StatusSocket {
  /** Set if the socket could not be created. */
  readonly problem: AgentState['diskProblem'];
  /** Creates the socket if it does not exist yet. */
  retry(): void;
}

/** Rejects only on errors other than a full or unwritable disk. */
export async function serveWhenWritable(serve: () => Promise<StatusSocket>, log: Log): Promise<LateStatusSocket> {
  let socket: StatusSocket | undefined;
  let problem: AgentState['diskProblem'];
  let work: Promise<void> | undefined;
  const attempt = async () => {
    try {
      socket = await serve();
      if (problem !== undefined) log.info('created the status socket');
      problem = undefined;
    } catch (error) {
      if (!isUnwritable(error)) throw error;
      // Log only the first failure.
      const fields = { code: error.code, ...error.details };
      if (problem === undefined)
        log.error('the agent cannot create the status socket and runs without it; check the disk', fields);
      problem = error.code;
    }
  };
  await attempt();
  return {
    get problem() {
      return problem;
    },
    retry: () => {
      if (socket !== undefined || work !== undefined) return;
      // Any other error recurs on the next write of the state and stops the agent there.
      work = attempt()
        .catch(() => undefined)
        .finally(() => {
          work = undefined;
        });
    },
    close: async () => {
      await work;
      await socket?.close();
    },
  };
}
