/**
 * Makes this host leave its ephemeral pool, a group of short-lived hosts such as autoscaled instances. A host leaves on
 * request, or when its agent stops.
 *
 * The agent sends a final heartbeat with the latest usage counts, stops its main loop, and deletes its tokens from the
 * stored state. After an explicit request, it deletes its whole identity. After a stop, which may be a reboot, it keeps
 * the host key and what else it needs to return, if the hub allows a return.
 */
import { once } from 'node:events';
import { utf8 } from '@rollcall/core/bytes';
import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { Log } from '@rollcall/core/ports';
import { routes } from '@rollcall/protocol';
import { failureOf } from '../hub/failures.ts';
import { heartbeatRequest } from '../hub/hub-requests.ts';
import { type LoopPorts, runLoop } from '../loop/loop.ts';
import { bearerToSend } from '../loop/next-action.ts';
import type { Services } from '../services/services.ts';
import type { AgentState } from '../state/agent-state.ts';
import { encodeDurableState, type Membership, poolMembership } from '../state/durable-state.ts';
import { slotPath, systemCode, unwritable } from '../state/files-on-disk.ts';
import type { StateDirectory } from '../state/load.ts';
import { recordsPath } from '../token-files/token-file-record.ts';
import { MACHINE_FILE } from './copied-state.ts';
import { stateAfterLeaving, stateAfterStop } from './state-after-leaving.ts';

/**
 * Sends the final heartbeat, with which the host leaves its pool. Returns the membership with which the host may return
 * later, or `undefined` if the hub sent none.
 *
 * Pass `stillRunning` only if the host leaves because its agent stops. It lists the token files whose programs keep
 * running, and tells the hub that the host keeps its key.
 *
 * Throws `identity_missing` if the host has no credential to send, `pool_not_ephemeral` if the hub has no route for
 * leaving, and otherwise the error of the hub or the transport.
 */
export async function sendLeave(
  ports: LoopPorts,
  state: AgentState,
  signal: AbortSignal,
  stillRunning?: readonly string[],
): Promise<Membership | undefined> {
  const { clock, random, reports, tokenFiles, transport } = ports;
  const now = {
    wallMs: clock.now(),
    monotonicMs: clock.monotonic(),
    random,
    reports: reports?.take() ?? {},
    tokenFiles: tokenFiles?.() ?? [],
  };
  const bearer = bearerToSend(state, now);
  if (bearer === undefined) throw new RollcallError('identity_missing');
  // Without `report`, the transport always sends the whole body.
  const { report: _report, ...heartbeat } = heartbeatRequest({ ...state, seq: state.seq + 1 }, bearer.key, now);
  const bodyOverride = stillRunning &&
    heartbeat.body && {
      body: utf8(
        JSON.stringify({
          ...(JSON.parse(Buffer.from(heartbeat.body).toString()) as object),
          keepsKey: true,
          stillRunning,
        }),
      ),
    };
  const answer = await transport.request({ ...heartbeat, ...bodyOverride, path: routes.leave.path }, signal);
  // A hub without this route has no pools.
  if (answer.status !== 200)
    throw new RollcallError(answer.status === 404 ? 'pool_not_ephemeral' : failureOf('heartbeat', answer));
  return decode.field('membership', decode.optional(poolMembership))(parseJson(answer.body), 'answer');
}

/** Runs the agent's main loop, and stops it when the host leaves its pool. */
export class Departure {
  readonly #place: StateDirectory;
  readonly #state: () => AgentState;
  readonly #services: Pick<Services, 'flush'>;
  readonly #log: Log;
  /** Aborted once the hub has accepted that the host leaves, which stops the loop. */
  readonly #left = new AbortController();
  readonly #running = Promise.withResolvers<{
    readonly ports: LoopPorts;
    readonly ending: AbortSignal;
    readonly loop: Promise<void>;
  }>();
  /** Set if the host leaves because its agent stops, and not on an explicit request. */
  #stop: { readonly joinsByJwt: boolean; readonly stillRunning: readonly string[] } | undefined;
  #membership: Membership | undefined;
  #leaving: Promise<{ host: string }> | undefined;

  constructor(place: StateDirectory, state: () => AgentState, services: Pick<Services, 'flush'>, log: Log) {
    this.#services = services;
    this.#place = place;
    this.#state = state;
    this.#log = log;
  }

  /**
   * Runs the main loop, and resolves after `options.signal` aborts. If the host leaves earlier, the agent idles until
   * then, because if it exited, its supervisor would restart it and it would join again.
   */
  async run(ports: LoopPorts, state: AgentState, options: Parameters<typeof runLoop>[2]): Promise<void> {
    const { signal: ending } = options;
    const loop = runLoop(ports, state, { ...options, signal: AbortSignal.any([ending, this.#left.signal]) });
    this.#running.resolve({ ports, ending, loop });
    await loop;
    if (!ending.aborted) await once(ending, 'abort');
    await this.#leaving?.catch(() => undefined);
  }

  /**
   * Leaves the pool, cleans up the stored state, and returns the host id. Further calls return the same result.
   *
   * Rejects with the errors of `sendLeave`, after which the agent continues as before, or if the state cannot be
   * written or deleted. A call after a failure tries again.
   */
  readonly leave = (): Promise<{ host: string }> => {
    this.#leaving ??= this.#leave().catch((error: unknown) => {
      this.#leaving = undefined;
      throw error;
    });
    return this.#leaving;
  };

  /**
   * Leaves the pool because the agent is stopping. `stillRunning` lists the token files whose programs keep running.
   * Logs a failure and never rejects, because the agent must stop anyway.
   */
  async leaveAtStop(joinsByJwt: boolean, stillRunning: readonly string[]): Promise<void> {
    if (this.#leaving === undefined) this.#stop = { joinsByJwt, stillRunning };
    await this.leave().catch((error: unknown) => {
      const code = isRollcallError(error) ? error.code : 'internal';
      this.#log.warn('the host could not leave its pool, and keeps its identity; check it with `rollcall host show`', {
        code,
        hint: errorTable[code].hint,
      });
    });
  }

  async #leave(): Promise<{ host: string }> {
    const { ports, ending, loop } = await this.#running.promise;
    if (!this.#left.signal.aborted) {
      await this.#services.flush?.();
      this.#membership = await sendLeave(ports, this.#state(), ending, this.#stop?.stillRunning);
      this.#left.abort();
    }
    // Wait until the loop has stopped, or it could write its state again after the cleanup.
    await loop;
    const { files, directory } = this.#place;
    const slots = [slotPath(directory, 0), slotPath(directory, 1)];
    const toJoinAgain = this.#stop?.joinsByJwt === true ? stateAfterLeaving(this.#state()) : undefined;
    const stateToKeep = this.#membership ? stateAfterStop(this.#state(), this.#membership) : toJoinAgain;
    // The state is stored in two files (slots), and each write replaces one. Neither may keep a deleted token.
    if (stateToKeep) for (const _ of slots) await ports.persist(encodeDurableState(stateToKeep));
    const identity = stateToKeep ? [] : [...slots, `${directory}/${MACHINE_FILE}`];
    // The records of token files contain revision numbers, which start again under another host id.
    for (const file of [...identity, recordsPath(directory)]) {
      await files.remove(file).catch((error: unknown) => {
        if (systemCode(error) !== 'ENOENT') throw unwritable(file, error);
      });
    }
    await files.syncDirectory(directory);
    const { host } = this.#state().durable;
    this.#log.info('the host has left the fleet', { host });
    return { host };
  }
}
