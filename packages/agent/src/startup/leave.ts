/** Leaves an ephemeral pool: sends the last evidence, and deletes the host's tokens. Only a stop of the agent keeps its key. */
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
 * Sends a heartbeat with which the host leaves. Returns its membership if it may return. Throws the hub's error.
 * `stillRunning`: given if only the agent stops.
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
  const kept = stillRunning &&
    heartbeat.body && {
      body: utf8(
        JSON.stringify({
          ...(JSON.parse(Buffer.from(heartbeat.body).toString()) as object),
          keepsKey: true,
          stillRunning,
        }),
      ),
    };
  const answer = await transport.request({ ...heartbeat, ...kept, path: routes.leave.path }, signal);
  // A hub without this route has no pools.
  if (answer.status !== 200)
    throw new RollcallError(answer.status === 404 ? 'pool_not_ephemeral' : failureOf('heartbeat', answer));
  return decode.field('membership', decode.optional(poolMembership))(parseJson(answer.body), 'answer');
}

export class Departure {
  readonly #place: StateDirectory;
  readonly #state: () => AgentState;
  readonly #services: Pick<Services, 'flush'>;
  readonly #log: Log;
  readonly #left = new AbortController();
  readonly #running = Promise.withResolvers<{
    readonly ports: LoopPorts;
    readonly ending: AbortSignal;
    readonly loop: Promise<void>;
  }>();
  #stop: { readonly joinsByJwt: boolean; readonly stillRunning: readonly string[] } | undefined;
  #membership: Membership | undefined;
  #leaving: Promise<{ host: string }> | undefined;

  constructor(place: StateDirectory, state: () => AgentState, services: Pick<Services, 'flush'>, log: Log) {
    this.#services = services;
    this.#place = place;
    this.#state = state;
    this.#log = log;
  }

  /** After the host has left, the agent idles until `ending`. If it exited, its supervisor would make it join again. */
  async run(ports: LoopPorts, state: AgentState, options: Parameters<typeof runLoop>[2]): Promise<void> {
    const { signal: ending } = options;
    const loop = runLoop(ports, state, { ...options, signal: AbortSignal.any([ending, this.#left.signal]) });
    this.#running.resolve({ ports, ending, loop });
    await loop;
    if (!ending.aborted) await once(ending, 'abort');
    await this.#leaving?.catch(() => undefined);
  }

  /** A second call has no effect. After an error, the agent continues as before. */
  readonly leave = (): Promise<{ host: string }> => {
    this.#leaving ??= this.#leave().catch((error: unknown) => {
      this.#leaving = undefined;
      throw error;
    });
    return this.#leaving;
  };

  /** Never rejects, because the agent must stop anyway. */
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
    // The loop would write its state again.
    await loop;
    const { files, directory } = this.#place;
    const slots = [slotPath(directory, 0), slotPath(directory, 1)];
    const toJoinAgain = this.#stop?.joinsByJwt === true ? stateAfterLeaving(this.#state()) : undefined;
    const kept = this.#membership ? stateAfterStop(this.#state(), this.#membership) : toJoinAgain;
    // Each write replaces one slot, and neither may keep a token.
    if (kept) for (const _ of slots) await ports.persist(encodeDurableState(kept));
    const identity = kept ? [] : [...slots, `${directory}/${MACHINE_FILE}`];
    // The records of token files count revisions, which start again under another host id.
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
