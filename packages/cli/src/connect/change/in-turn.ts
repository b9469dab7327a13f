/** Makes the restart of a connect wait for its turn, so that hosts which connect together keep their service up. */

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
  readonly ask: (step: 'hold' | 'done' | 'down') => Promise<TurnAnswer>;
  readonly say: (text: string) => void;
}

const POLL_MS = 500;
/** Connecting also works while the hub is away. */
const HUB_MS = 30_000;
/** For one other instance. The whole queue may take longer. */
const HOLDER_MS = 600_000;

/** Runs `change`, which may restart the unit. Throws `unit_turn_held` before that. */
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
    // The agent may be restarting, or be older than this command.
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
