/**
 * Connects the restart engine, the state machine that decides each step of a restart, to systemd. The driver observes a
 * unit and carries out the engine's requests. It also covers the tied units, which systemd restarts together with that
 * unit.
 *
 * A front is a proxy that can hold a unit's requests during a restart. An `Order` is the instruction that tells a front
 * which step the restart has reached. A "run" is one invocation of a unit.
 */
import type { Properties } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import {
  baselineOf,
  isActive,
  type ProgramObservation,
  type RestartState,
  requestedOf,
  stepOf,
} from '@rollcall/restarts/internal/engine';
import { factsOf, findTiedUnits, type UnitFacts } from '@rollcall/restarts/internal/units';
import type { Order } from '@rollcall/run/internal/fronts';
import { frontStepOf } from './order-front.ts';
import { type Interest, readDetails } from './read-details.ts';
import type { Supervisor, Systemd, UnitDriver } from './unit-ports.ts';

export interface SystemdDriverPorts {
  readonly systemd: Systemd;
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
}

export interface SystemdTarget extends Interest {
  readonly unit: string;
  /** A rotation's deadline has passed, so fronts wait only briefly for requests in progress. */
  readonly isUrgent?: boolean;
  /** Returns the front of this unit or of a tied unit, or `undefined` if the driver should not instruct one. */
  readonly frontOf: (unit: string) => string | undefined;
}

const NO_ANSWER = 'systemctl does not answer';

/**
 * Returns the driver for one unit. Its `observe` resolves to an error text if systemd does not answer. Its instructions
 * to fronts are marked as coming from a command, so they take precedence over the agent's regular ones.
 */
export function systemdDriver({ systemd, clock }: SystemdDriverPorts, target: SystemdTarget): UnitDriver {
  const { unit: main, frontOf } = target;
  const factsFrom = (properties: Properties): UnitFacts => factsOf(properties, clock.now(), systemd.uptimeMs());
  /** The invocation ID of each unit at the last observation, and whether a restart was in progress then. */
  let observed: { readonly runs: ReadonlyMap<string, string>; readonly wasActive: boolean } | undefined;

  /**
   * Sends the current step to the unit's front. Resolves to its answer, or `undefined` without a front or an answer.
   */
  async function orderFront(unit: string, state: RestartState<unknown>, currentRun: string) {
    const front = frontOf(unit);
    if (front === undefined) return undefined;
    const step = stepOf(state);
    const replacedRun = step && 'from' in step ? (unit === main ? step.from : step.tiedFrom?.[unit]) : undefined;
    const wanted = frontStepOf(state);
    // A reload does not affect tied units.
    const order: Order['step'] = wanted === 'reload' && unit !== main ? 'serve' : wanted;
    return systemd.orderFront(front, {
      step: order,
      invocation: replacedRun ?? currentRun,
      versions: {},
      isFromCommand: true,
      ...(target.isUrgent && { isUrgent: true }),
    });
  }

  async function observeUnit<Facts extends UnitFacts>(
    unit: string,
    properties: Properties,
    facts: Facts,
    state: RestartState<unknown>,
  ) {
    const reader = {
      readActivity: () => systemd.readActivity(properties),
      readEnding: (run: string | undefined) => systemd.readEnding(properties, run),
    };
    const interest = unit === main ? target : { mayRestart: target.mayRestart, isTied: true };
    const front = isActive(state) ? await orderFront(unit, state, facts.invocation) : undefined;
    return { facts, front, ...(await readDetails(reader, facts, state, interest)) };
  }

  return {
    async observe(state) {
      const properties = await systemd.show(main);
      if (properties === undefined) return NO_ANSWER;
      const facts = factsFrom(properties);
      const known = Object.keys(baselineOf(state)?.tied ?? {});
      // Search for further tied units only until the restart has been requested. A job's tied units are ignored.
      const discovers = !facts.isJob && requestedOf(state) === undefined;
      const members = await findTiedUnits(systemd, main, discovers ? properties : {}, known);
      if (members === undefined) return NO_ANSWER;
      const tied: Record<string, ProgramObservation> = {};
      for (const [unit, shown] of members) tied[unit] = await observeUnit(unit, shown, factsFrom(shown), state);
      const runs = Object.entries({ ...tied, [main]: { facts } }).map(
        ([unit, one]) => [unit, one.facts.invocation] as const,
      );
      observed = { runs: new Map(runs), wasActive: isActive(state) };
      return { ...(await observeUnit(main, properties, facts, state)), tied, nowMs: clock.monotonic() };
    },
    async apply(state, request) {
      if (isActive(state) || observed?.wasActive)
        for (const [unit, run] of observed?.runs ?? []) await orderFront(unit, state, run);
      // `renew` is only for containers, because a systemd unit reads its settings again at each start.
      if (request === undefined || request === 'renew') return;
      await systemd.request(request, main, Object.keys(baselineOf(state)?.tied ?? {}));
    },
  };
}

/**
 * Returns the supervisor for the systemd units that the agent restarts. Its drivers instruct only the fronts of tied
 * units, because `WatchedUnit` instructs the unit's own front.
 */
export function superviseBySystemd(systemd: Systemd, clock: SystemdDriverPorts['clock']): Supervisor {
  return {
    changeMarker: ({ unit }) => systemd.changeMarker(unit),
    driverFor: (question) => {
      const { unit } = question.config;
      const frontOf = (other: string): string | undefined => (other === unit ? undefined : question.frontOf(other));
      const isUrgent = question.files.some((file) => file.isUrgent);
      return systemdDriver({ systemd, clock }, { ...question, unit, frontOf, isUrgent });
    },
  };
}
