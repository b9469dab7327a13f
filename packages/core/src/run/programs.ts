/** A program that Rollcall restarts: one instance of a service. Wrappers, agents and the hub describe it in these terms. */
import { limits } from '../limits.ts';

export const programStates = [
  /** Someone else has started it, and it has not stayed up yet. */
  'starting',
  'up',
  /** From its turn until it is back and has stayed up. */
  'restarting',
  /** It did not come back with the new versions, and may run with the previous ones. This lasts through each retry. */
  'failed',
  /** It was asked to stop, or exited with status 0 outside a restart. The hub remembers it only after a shutdown. */
  'stopped',
  /** It has ended by itself, outside a restart. */
  'crashed',
  /** It has ended, because a restart failed with every version. */
  'lost',
] as const;
export type ProgramState = (typeof programStates)[number];

/**
 * What a restart means for callers. `closes`: nothing answers meanwhile. `holds`: Rollcall keeps the port open, and they
 * wait. `overlaps`: the new process starts before the old one stops.
 */
export const handovers = ['closes', 'holds', 'overlaps'] as const;
export type Handover = (typeof handovers)[number];

export function hasEnded(state: ProgramState): boolean {
  return state === 'stopped' || state === 'crashed' || state === 'lost';
}

/** Begins the id of a connected unit. Its agent names it in any state, for as long as it is connected. */
export const UNIT_ID_PREFIX = 'unit-';

/** How many tied units a report or a plan lists. */
export const MAX_TIED_UNITS = 32;
/** How many variables with a replaced password a report lists for one program. */
export const MAX_STALE_VARIABLES = 8;

export const DEFAULT_BUDGET = '1';
/** How many instances of a service may be unavailable: a number, or a share such as `25%`. */
export const BUDGET_PATTERN: RegExp = /^(?:[1-9]\d{0,4}|(?:[1-9]\d?|100)%)$/;

/** A share rounds down, but allows one restart. */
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
  /** Since when its host no longer has it. */
  readonly endedAtMs?: number;
  /** It has ended in its turn without reporting a failure, as when its host loses power. */
  readonly hasVanished?: true;
  /** It is starting, and no program of its service was missed when it appeared. So it replaces none. */
  readonly isAdded?: true;
}

/**
 * Returns the running programs of a token file, and those that are missed because they have ended without being stopped
 * or disconnected.
 * A missed program stays until a new one of its service has stayed up on the host. So does one whose id is in `shutDown`,
 * but as `stopped`: its machine has shut down in order, which excuses its end, but no earlier failure.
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
  const before = known.map((one) => (one.state === 'starting' ? one : excuse(one)));
  const reported = named.map(excuse);
  const reports = new Map(reported.map((report) => [report.id, report]));
  const isAdded = ({ id, service }: P): boolean => {
    const last = before.find((one) => one.id === id && one.state === 'starting');
    return (
      last !== undefined && (last.isAdded ?? !before.some((one) => one.service === service && hasEnded(one.state)))
    );
  };
  const alive = reported.filter(({ state }) => !hasEnded(state));
  const added = alive.filter(isAdded);
  const running = alive.map(
    (one): P => (one.state === 'starting' && added.includes(one) ? { ...one, isAdded: true } : one),
  );
  const isRetired = (id: string): boolean =>
    reports.has(id) ? reports.get(id)?.state === 'stopped' && !isShutDown(id) : id.startsWith(UNIT_ID_PREFIX);
  const expected = before.filter(({ id, state }) => state !== 'starting' && !isRetired(id));
  const ended = new Map<string, P>();
  for (const last of [...expected, ...reported]) {
    const now = reports.get(last.id) ?? toUnreported(last);
    if (ended.has(last.id) || !hasEnded(now.state) || isRetired(last.id)) continue;
    ended.set(last.id, last.endedAtMs === undefined ? { ...now, isBehind: false, endedAtMs: nowMs } : last);
  }
  // A crash after the boot takes the place of the program that was shut down.
  const rank = ({ state }: P): number => Number(state === 'stopped');
  const worstFirst = [...ended.values()].sort((a, b) => rank(a) - rank(b) || (a.endedAtMs ?? 0) - (b.endedAtMs ?? 0));
  const missed = [...Map.groupBy(worstFirst, ({ service }) => service)].flatMap(([service, all]) => {
    const count = (programs: readonly P[]): number => programs.filter((one) => one.service === service).length;
    const present = count(alive.filter((one) => one.state !== 'starting' || added.includes(one)));
    // A program that fails each of its starts has a new id each time, and is missed once.
    return all.slice(0, Math.max(0, Math.max(1, count(expected) + count(added)) - present));
  });
  return [...running, ...missed];
}

function toUnreported<P extends Program>(last: P): P {
  if (last.state === 'stopped') return last;
  if (last.state === 'up') return { ...last, state: 'crashed' };
  return { ...last, state: 'lost', ...(last.state === 'restarting' && { hasVanished: true }) };
}

/** For programs that have failed or ended. */
export function describePrograms(programs: readonly Program[]): string {
  const describe = ({ service, state, cause }: Program): string =>
    hasEnded(state)
      ? `${service} ${cause ?? 'has exited'}, and is not running`
      : `${service} ${cause ?? 'did not become healthy'}`;
  return programs.map(describe).join('; ').slice(0, limits.placeCharacters);
}
