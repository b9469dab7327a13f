/**
 * Makes `rollcall service connect` wait for a restart slot, so that a service stays available when several of its hosts
 * are connected at the same time. A restart slot (`turn` in the protocol) is the hub's permission for one instance to
 * restart. The command requests it through the local agent.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { DEFAULT_BUDGET } from '@rollcall/core/internal/run';
import type { Clock } from '@rollcall/core/ports';
import { printable } from '@rollcall/core/wording';
import type { TurnAnswer } from '@rollcall/protocol/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { Connection } from '../records/connection.ts';

export interface TurnPorts {
  readonly clock: Pick<Clock, 'monotonic' | 'sleep'>;
  /**
   * Sends a request to the agent. `hold` requests or renews the slot, `done` releases it, and `down` reports that the
   * unit is not working after the change.
   */
  readonly ask: (step: 'hold' | 'done' | 'down') => Promise<TurnAnswer>;
  /** Prints a line for the operator. */
  readonly say: (text: string) => void;
}

const POLL_MS = 500;
/** How long to wait for the hub's answer before continuing without a slot, so that connecting works without a hub. */
const HUB_MS = 30_000;
/** How long to wait for any one other instance that has the slot. The whole queue may take longer. */
const HOLDER_MS = 600_000;

/**
 * Waits for a restart slot, runs `change`, which may restart the unit, and returns its result. `budget` is the number
 * of instances that may be unavailable at once. See `holdTurn` for the timeouts and errors.
 */
export async function inTurn<Result>(
  context: Context,
  { stateDir }: AgentSetup,
  { unit, name: service, secrets }: Connection,
  budget: string | undefined,
  change: () => Promise<Result>,
): Promise<Result> {
  const { clock, random, stderr } = context.io;
  const { askTurn } = await import('@rollcall/agent/internal/units');
  const id = `connect-${Buffer.from(random(8)).toString('hex')}`;
  const turn = { id, unit, service, secrets: [...secrets], budget: budget ?? DEFAULT_BUDGET };
  const say = (text: string): void => stderr.write(`${printable(text)}\n`);
  return holdTurn({ clock, say, ask: (step) => askTurn(stateDir, { ...turn, step }) }, unit, change);
}

/**
 * Waits for the slot, renews it while `change` runs, and returns the result of `change`. Afterwards, reports `down` if
 * `change` threw `unit_down` or `unit_connected_down`, and otherwise `done`.
 *
 * Throws `unit_turn_held` without running `change` if one other host keeps the slot for 10 minutes. If there is no slot
 * and no known holder after 30 seconds, warns and runs `change` anyway.
 */
export async function holdTurn<Result>(ports: TurnPorts, unit: string, change: () => Promise<Result>): Promise<Result> {
  const { clock, ask } = ports;
  const ended = new AbortController();
  const hold = async (): Promise<void> => {
    for (; !ended.signal.aborted; await clock.sleep(POLL_MS, ended.signal)) await ask('hold').catch(() => undefined);
  };
  let holding: Promise<void> | undefined;
  let isDown = false;
  try {
    await awaitTurn(ports, unit);
    holding = hold();
    return await change();
  } catch (error) {
    isDown = isRollcallError(error, 'unit_down') || isRollcallError(error, 'unit_connected_down');
    throw error;
  } finally {
    ended.abort();
    await holding;
    await ask(isDown ? 'down' : 'done').catch(() => undefined);
  }
}

async function awaitTurn({ clock, ask, say }: TurnPorts, unit: string): Promise<void> {
  let last: { readonly holder?: string; readonly sinceMs: number } = { sinceMs: clock.monotonic() };
  for (; ; await clock.sleep(POLL_MS)) {
    // Treat an error as "no slot yet", because the agent may be restarting, or be older than this command.
    const { hasTurn, holder = last.holder } = await ask('hold').catch((): TurnAnswer => ({ hasTurn: false }));
    if (hasTurn) return;
    if (holder !== undefined && holder !== last.holder) {
      say(`Waiting for the restart of ${unit} on ${holder}.`);
      last = { holder, sinceMs: clock.monotonic() };
    }
    if (clock.monotonic() - last.sinceMs < (holder === undefined ? HUB_MS : HOLDER_MS)) continue;
    if (holder !== undefined) throw new RollcallError('unit_turn_held', { host: holder });
    say(`Warning: the hub is unreachable or older than 0.6, so ${unit} restarts without waiting for other hosts.`);
    return;
  }
}
