/**
 * Describes a program that Rollcall restarts, which is one instance of a service. Wrappers (`rollcall run` processes),
 * agents and the hub all use these types. `followPrograms` keeps track of programs across reports, so that one that has
 * crashed still counts as unavailable.
 *
 * A "restart slot" is the hub's permission for one instance to restart. The "budget" limits how many instances of a
 * service may be unavailable at the same time.
 */
import { limits } from '../limits.ts';

export const programStates = [
  /** The program was started outside a Rollcall restart, and has not yet stayed up. */
  'starting',
  'up',
  /** The state from the grant of a restart slot until the program is healthy again and has stayed up. */
  'restarting',
  /**
   * The program did not become healthy with the new versions, and may be running with the previous ones. This state
   * lasts through each retry.
   */
  'failed',
  /**
   * The program was asked to stop, or exited with status 0 outside a restart. The hub remembers such a program only if
   * its host has shut down.
   */
  'stopped',
  /** The program has exited by itself, outside a restart. */
  'crashed',
  /** The program is no longer running, because a restart failed with every version. */
  'lost',
] as const;
export type ProgramState = (typeof programStates)[number];

/**
 * What a restart means for callers. With `closes`, nothing answers in the meantime. With `holds`, Rollcall keeps the
 * port open, and callers wait. With `overlaps`, the new process starts before the old one stops.
 */
export const handovers = ['closes', 'holds', 'overlaps'] as const;
export type Handover = (typeof handovers)[number];

/** The states of a program that is no longer running, with the most serious one first. */
const ENDED_STATES: readonly ProgramState[] = ['lost', 'crashed', 'stopped'];

/** Returns whether a program in this state is no longer running. */
export function hasEnded(state: ProgramState): boolean {
  return ENDED_STATES.includes(state);
}

/**
 * The prefix of a connected systemd unit's id. The agent reports such a unit in any state, as long as it is connected.
 */
export const UNIT_ID_PREFIX = 'unit-';

/** How many tied units a report or a plan lists. */
export const MAX_TIED_UNITS = 32;
/** How many variables with a replaced password a report lists for one program. */
export const MAX_STALE_VARIABLES = 8;

export const DEFAULT_BUDGET = '1';
/** How many instances of a service may be unavailable: a number, or a share such as `25%`. */
export const BUDGET_PATTERN: RegExp = /^(?:[1-9]\d{0,4}|(?:[1-9]\d?|100)%)$/;

/**
 * Returns how many of the instances the budget allows to be unavailable. A percentage is rounded down, but to at least
 * 1.
 */
export function sizeOfBudget(budget: string, instances: number): number {
  const number = Number.parseInt(budget, 10);
  return budget.endsWith('%') ? Math.max(1, Math.floor((instances * number) / 100)) : number;
}

/** An edit of a unit's file that its next restart would load. */
export interface PendingEdit {
  readonly unit: string;
  readonly file: string;
  readonly sinceMs: number;
  readonly onlyWarns?: boolean | undefined;
}

/** A program as the hub knows it. `programReport` in protocol describes the fields. */
export interface Program {
  readonly id: string;
  readonly service: string;
  readonly state: ProgramState;
  readonly isBehind: boolean;
  readonly handover: Handover;
  readonly holdsOnDemand?: boolean | undefined;
  readonly budget: string;
  readonly restartMs?: number | undefined;
  readonly stopMs?: number | undefined;
  readonly unhonored?: { readonly unit: string; readonly settings: string[] } | undefined;
  readonly tiedUnits?: readonly { readonly unit: string; readonly program?: string | undefined }[] | undefined;
  readonly pendingEdit?: PendingEdit | undefined;
  readonly drains?: boolean | undefined;
  readonly passedTrials?: readonly string[] | undefined;
  readonly obstacle?: { readonly problem: string; readonly cause: string } | undefined;
  readonly staleVariables?: readonly { readonly unit: string; readonly variable: string }[] | undefined;
  readonly cause?: string | undefined;
  /** Since when the program has not been running on its host. */
  readonly endedAtMs?: number;
  /** Set if the program disappeared during its restart without reporting a failure, as when its host loses power. */
  readonly hasVanished?: true;
  /**
   * Set if the program is starting, and no program of its service was missing when it appeared, so it replaces none.
   */
  readonly isAdded?: true;
}

/**
 * Merges a new report about a token file's programs (`named`) with the previous result (`known`). Returns the running
 * programs, followed by the missing ones: those that have exited without being stopped or disconnected.
 *
 * A missing program stays in the result until a new program of its service has stayed up on the host. So does a program
 * whose id is in `shutDown`, but with the state `stopped`. Its machine has shut down cleanly, which explains its exit,
 * but does not excuse an earlier failure.
 */
export function followPrograms<P extends Program>(
  known: readonly P[],
  named: readonly P[],
  nowMs: number,
  shutDown: ReadonlySet<string> = new Set(),
): P[] {
  const isShutDown = (id: string): boolean =>
    shutDown.has(id) && !known.some((one) => one.id === id && ['failed', 'crashed', 'lost'].includes(one.state));
  const excuse = (one: P): P =>
    isShutDown(one.id) ? { ...one, state: 'stopped', cause: 'stopped when its host shut down' } : one;
  // `before` is the previous result and `reported` is the new report, both with cleanly shut down programs as
  // `stopped`.
  const before = known.map((one) => (one.state === 'starting' ? one : excuse(one)));
  const reported = named.map(excuse);
  const reports = new Map(reported.map((report) => [report.id, report]));
  // A program is an additional instance, and not a replacement, if it was starting while none of its service was
  // missing.
  const isAdded = ({ id, service }: P): boolean => {
    const last = before.find((one) => one.id === id && one.state === 'starting');
    return (
      last !== undefined && (last.isAdded ?? !before.some((one) => one.service === service && hasEnded(one.state)))
    );
  };
  // `alive` contains the reported programs that have not exited. `running` is the same list, with `isAdded` set on the
  // additional instances that are still starting.
  const alive = reported.filter(({ state }) => !hasEnded(state));
  const added = alive.filter(isAdded);
  const running = alive.map(
    (one): P => (one.state === 'starting' && added.includes(one) ? { ...one, isAdded: true } : one),
  );
  // A program is retired, and so not missing, if it was stopped on purpose (other than by a shutdown), or if it is a
  // unit that the report no longer lists, which means that it was disconnected.
  const isRetired = (id: string): boolean =>
    reports.has(id) ? reports.get(id)?.state === 'stopped' && !isShutDown(id) : id.startsWith(UNIT_ID_PREFIX);
  // The programs that should be running, including those that were already missing.
  const expected = before.filter(({ id, state }) => state !== 'starting' && !isRetired(id));
  // The candidates for missing programs: those that have exited or are no longer reported, and are not retired.
  const ended = new Map<string, P>();
  for (const last of [...expected, ...reported]) {
    const now = reports.get(last.id) ?? toUnreported(last);
    if (ended.has(last.id) || !hasEnded(now.state) || isRetired(last.id)) continue;
    ended.set(last.id, last.endedAtMs === undefined ? { ...now, isBehind: false, endedAtMs: nowMs } : last);
  }
  // A new program may replace any of the missing ones, so keep the most serious state.
  const rank = ({ state }: P): number => ENDED_STATES.indexOf(state);
  const worstFirst = [...ended.values()].sort((a, b) => rank(a) - rank(b) || (a.endedAtMs ?? 0) - (b.endedAtMs ?? 0));
  const missed = [...Map.groupBy(worstFirst, ({ service }) => service)].flatMap(([service, all]) => {
    const count = (programs: readonly P[]): number => programs.filter((one) => one.service === service).length;
    const present = count(alive.filter((one) => one.state !== 'starting' || added.includes(one)));
    // The service should have its expected and additional instances, and at least one. Keep only as many candidates as
    // it lacks. A replacement is not `present` while it is starting. A program that fails at every start has a new id
    // each time, but counts as missing only once.
    return all.slice(0, Math.max(0, Math.max(1, count(expected) + count(added)) - present));
  });
  return [...running, ...missed];
}

/** Returns the state to assume for a program that the latest report no longer lists. */
function toUnreported<P extends Program>(last: P): P {
  if (last.state === 'stopped') return last;
  if (last.state === 'up') return { ...last, state: 'crashed' };
  return { ...last, state: 'lost', ...(last.state === 'restarting' && { hasVanished: true }) };
}

/** Describes programs that have failed or exited, in one line of limited length. */
export function describePrograms(programs: readonly Program[]): string {
  const describe = ({ service, state, cause }: Program): string =>
    hasEnded(state)
      ? `${service} ${cause ?? 'has exited'}, and is not running`
      : `${service} ${cause ?? 'did not become healthy'}`;
  return programs.map(describe).join('; ').slice(0, limits.placeCharacters);
}
