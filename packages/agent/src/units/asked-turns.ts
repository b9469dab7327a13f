/**
 * Holds the turns in which `rollcall service connect` restarts a unit. A unit that such a restart has left down keeps
 * its turn until it has stayed up in a new run, or is stopped, so that the same fault does not take down its other instances.
 */
import * as decode from '@rollcall/core/internal/decode';
import { BUDGET_PATTERN } from '@rollcall/core/internal/run';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { TurnAnswer, TurnRequest } from '@rollcall/protocol/internal/units';
import { factsOf, type UnitFacts } from '@rollcall/restarts/internal/units';
import { createWakeup, type ReportsPort } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { Systemd } from './unit-ports.ts';
import { DEFAULT_START_TIMEOUT_MS } from './watch-unit.ts';

interface Ports {
  readonly clock: Clock;
  readonly systemd: Pick<Systemd, 'show' | 'uptimeMs' | 'readEnding'>;
  readonly state: () => Pick<AgentState, 'turns' | 'lastAnswer'>;
}

export interface AskedTurns {
  readonly ask: (request: JsonValue) => TurnAnswer;
  readonly reports: ReportsPort;
}

/** A command that was killed holds its turn this much longer. */
const HOLD_MS = 30_000;
const POLL_MS = 5_000;

/** The hub refuses a whole heartbeat with other names. */
const name = decode.matching(/^[a-z0-9-]+$/, limits.secretNameCharacters);
const turnRequest = decode.object({
  id: name,
  service: name,
  secrets: decode.map(decode.list(name, limits.namedSecrets), (names) => [...names]),
  budget: decode.matching(BUDGET_PATTERN, 5),
  unit: decode.matching(/^\w/, 255),
  step: decode.oneOf(['hold', 'done', 'down']),
});

export function createAskedTurns({ clock, systemd, state }: Ports, ending: AbortSignal): AskedTurns {
  const changed = createWakeup();
  const byUnit = new Map<string, TurnRequest & { readonly untilMs: number }>();

  async function awaitRepair({ id, unit }: TurnRequest): Promise<void> {
    let failed: UnitFacts | undefined;
    const isOver = async (): Promise<boolean> => {
      const properties = await systemd.show(unit);
      if (properties === undefined) return false;
      const now = factsOf(properties, clock.now(), systemd.uptimeMs());
      failed ??= now;
      if (now.state !== 'inactive')
        return now.invocation !== failed.invocation && now.runningForMs >= DEFAULT_START_TIMEOUT_MS;
      // Only a person takes a unit from failed to inactive.
      return failed.state === 'failed' || (await systemd.readEnding(properties, failed.invocation)).wasStopped;
    };
    while (!ending.aborted && byUnit.get(unit)?.id === id) {
      if (await isOver()) end(id, unit);
      else await clock.sleep(POLL_MS, ending);
    }
  }

  function end(id: string, unit: string): void {
    if (byUnit.get(unit)?.id === id && byUnit.delete(unit)) changed.notify();
  }

  return {
    ask(value) {
      const request = turnRequest(value, 'turn');
      const { id, unit, step } = request;
      if (step === 'done') end(id, unit);
      else {
        if (byUnit.get(unit)?.id !== id) changed.notify();
        byUnit.set(unit, { ...request, untilMs: step === 'down' ? Infinity : clock.monotonic() + HOLD_MS });
        if (step === 'down') void awaitRepair(request);
      }
      const { turns, lastAnswer } = state();
      const holder = lastAnswer?.turnHolders?.find((one) => one.id === id)?.host;
      return { hasTurn: turns !== 'ungranted' && turns?.includes(id) === true, ...(holder && { holder }) };
    },
    reports: {
      take() {
        changed.wake();
        for (const [unit, { untilMs }] of byUnit) if (clock.monotonic() >= untilMs) byUnit.delete(unit);
        const askedTurns = [...byUnit.values()].map(({ id, service, secrets, budget }) => ({
          id,
          service,
          secrets,
          budget,
        }));
        return askedTurns.length > 0 ? { askedTurns } : {};
      },
      taken: () => undefined,
      news: changed.wait,
    },
  };
}
