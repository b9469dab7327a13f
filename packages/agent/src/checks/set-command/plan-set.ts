/**
 * Decides how a server comes to accept the version that its host sends. All functions are pure. `nextAction` says what to
 * do, and a `record…` function applies the result. The check alone decides whether a command has worked.
 *
 *   checking ─► setting ─► running ─► verifying ─► live, or failed
 *
 * `checking` also leads directly to `live` and `failed`. Those two repeat the test of `checking` when it is due.
 */
import type { RunOutcome } from '../../token-files/ports.ts';
import { describeOutcome } from '../test-values.ts';
import { SET_COMMAND_TIMEOUT_MS } from './set-command-ports.ts';
import { type KnownValue, listStoredValues, type SetJournal, withoutRepeats } from './set-journal.ts';

/** How a command has ended. `mayBeLate`: it can still take effect, unless the check shows that it has. */
interface Ending {
  readonly description: string;
  readonly mayBeLate: boolean;
}

/** All times are monotonic. */
export type Step =
  | { readonly kind: 'checking' }
  /** The check has just succeeded with `present`. */
  | { readonly kind: 'setting'; readonly present: KnownValue }
  /** A process of the command may remain. */
  | { readonly kind: 'running'; readonly ending: Ending; readonly sinceMs: number; readonly dueAtMs: number }
  | { readonly kind: 'verifying'; readonly ending: Ending; readonly sinceMs: number; readonly round: number }
  /** `dueAtMs` is finite while another value can turn up. `misses` counts the tests in a row in which no value has worked. */
  | { readonly kind: 'live'; readonly sinceMs: number; readonly dueAtMs: number; readonly misses: number }
  | { readonly kind: 'failed'; readonly dueAtMs: number };

export interface SetState {
  readonly journal: SetJournal;
  /** The value that `step` is about. It follows the assignment, except until a started command has been verified. */
  readonly target: KnownValue;
  readonly step: Step;
  /** The failed attempts in a row for `target`. */
  readonly failures: number;
  /** A digest of the check's settings. */
  readonly settings: string;
}

export interface Time {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export interface Facts {
  readonly monotonicMs: number;
  /** The accepted and disabled versions of the assignment. */
  readonly listed: readonly KnownValue[];
  readonly isPaused: boolean;
  readonly hasHeardFromHub: boolean;
}

export type Action =
  /** Run the check with each value in turn, until it succeeds. */
  | { readonly kind: 'test'; readonly values: readonly KnownValue[] }
  /** Store the journal of `recordStart`, and only then run the command. */
  | { readonly kind: 'set'; readonly present: KnownValue }
  /** Find out whether a process of the command remains. */
  | { readonly kind: 'observe'; readonly id: string };

/** The first value with which the check has succeeded, or else how its first run has failed. */
export type Tested = { readonly accepted: KnownValue } | { readonly cause: string };

export type SetResult = { readonly state: 'pending' | 'live' } | { readonly state: 'failed'; readonly cause: string };

export const LATE_EFFECT_MS = 86_400_000;
export const FIRST_RETRY_MS = 60_000;
const LONGEST_RETRY_MS = 900_000;
/** When the check runs after the command has exited. */
const VERIFY_AFTER_MS = [0, 500, 2_000, 5_000];
const OBSERVE_MS = 500;
/** systemd has killed a command long before this. */
const STUCK_MS = 3 * SET_COMMAND_TIMEOUT_MS;
const SHORTEST_WATCH_MS = 2_000;
const LONGEST_WATCH_MS = 600_000;
const NEVER = Number.POSITIVE_INFINITY;
const UNSEEN: Ending = { description: 'the agent did not see the set command exit', mayBeLate: true };

/** Returns the state with which an agent starts. It sends nothing again if the journal shows that `wanted` is live. */
export function resume(journal: SetJournal, wanted: KnownValue, settings: string, nowMs: number): SetState {
  const { accepted, command, failure } = journal;
  const stored = listStoredValues(journal);
  const target = command?.target ?? wanted;
  const hasFailed = failure?.version === target.version && failure.settings === settings;
  // The server may be down from now until the hub has dropped this value.
  const possible = stored.length === 0 ? [wanted] : journal.possible;
  const state = {
    ...{ target, settings, failures: hasFailed ? 1 : 0 },
    journal: { ...journal, possible, failure: hasFailed ? failure : undefined },
  };
  if (command !== undefined)
    return { ...state, step: { kind: 'running', ending: UNSEEN, sinceMs: nowMs, dueAtMs: nowMs } };
  if (hasFailed) return { ...state, step: { kind: 'failed', dueAtMs: nowMs + FIRST_RETRY_MS } };
  const isLive = failure === undefined && accepted?.value === wanted.value && stored.length === 1;
  return {
    ...state,
    step: isLive ? { kind: 'live', sinceMs: nowMs, dueAtMs: NEVER, misses: 0 } : { kind: 'checking' },
  };
}

/**
 * Makes `wanted` the target. A started command is verified first: otherwise a rollback could find the old value, and forget
 * the new one just before a slow server applies it.
 */
export function retarget(state: SetState, wanted: KnownValue): SetState {
  if (state.target.value === wanted.value || state.journal.command !== undefined) return state;
  const journal = { ...state.journal, failure: undefined };
  return { ...state, journal, target: wanted, failures: 0, step: { kind: 'checking' } };
}

/** Returns what to do now, or `undefined` if nothing is due. */
export function nextAction({ journal, target, step }: SetState, facts: Facts): Action | undefined {
  const { monotonicMs: nowMs } = facts;
  if (step.kind === 'running')
    return nowMs >= step.dueAtMs ? { kind: 'observe', id: journal.command?.id ?? '' } : undefined;
  if (facts.isPaused) return undefined;
  if (step.kind === 'setting') return { kind: 'set', present: step.present };
  const all = withoutRepeats([target, ...listStoredValues(journal), ...facts.listed]);
  if (step.kind === 'verifying') {
    if (nowMs < step.sinceMs + (VERIFY_AFTER_MS[step.round] ?? 0)) return undefined;
    if (isLastRound(step)) return { kind: 'test', values: all };
    // While the server is still applying the change, a test of the old value costs no failed login.
    const values = step.round === 0 ? [target] : [journal.accepted ?? [], target].flat();
    return { kind: 'test', values };
  }
  // The hub may have rolled the rotation back while the agent was down, and only the hub can make the clients follow.
  const mayBeOutdated = !facts.hasHeardFromHub && target.version > (journal.accepted?.version ?? target.version);
  const isDue = step.kind === 'checking' || nowMs >= step.dueAtMs;
  return isDue && !mayBeOutdated ? { kind: 'test', values: all } : undefined;
}

/** Returns the state after the action `test`. */
export function recordTest(state: SetState, tested: Tested, time: Time): SetState {
  const { step, target } = state;
  const accepted = 'accepted' in tested ? tested.accepted : undefined;
  const isLive = accepted?.value === target.value;
  if (step.kind === 'verifying' && !isLive && !isLastRound(step))
    return { ...state, step: { ...step, round: step.round + 1 } };
  const finished =
    step.kind === 'verifying' ? finishCommand(state.journal, step.ending.mayBeLate && !isLive, time) : state.journal;
  const next = { ...state, journal: accepted === undefined ? finished : conclude(finished, accepted, time) };
  if (isLive) return becomeLive(next, time.monotonicMs);
  const answer =
    'accepted' in tested
      ? `the server still accepts version ${tested.accepted.version}`
      : `the check fails with every known version (${tested.cause})`;
  if (step.kind === 'verifying') return fail(next, `${step.ending.description}, and ${answer}`, time.monotonicMs);
  if (accepted !== undefined) return { ...next, step: { kind: 'setting', present: accepted } };
  if (step.kind !== 'live') return fail(next, `the set command did not run, because ${answer}`, time.monotonicMs);
  // A server that is down for a moment has not lost its value.
  const misses = step.misses + 1;
  return { ...next, step: { ...step, misses, dueAtMs: time.monotonicMs + retryDelayMs(misses) } };
}

/** Returns the state whose journal must be durable before the command starts. That journal contains both values. */
export function recordStart(state: SetState, id: string, nowMs: number): SetState {
  const journal = { ...state.journal, command: { id, target: state.target } };
  return { ...state, journal, step: { kind: 'running', ending: UNSEEN, sinceMs: nowMs, dueAtMs: nowMs } };
}

/** Returns the state after the journal of `recordStart` could not be stored. Pass the state from before `recordStart`. */
export function recordUnstored(state: SetState, cause: string, nowMs: number): SetState {
  return fail(state, `the set command did not run, because the agent cannot store its values (${cause})`, nowMs);
}

/** Returns the state after the action `set` was given up before the command started. What the server accepts may change. */
export function recordPostponed(state: SetState): SetState {
  return state.step.kind === 'setting' ? { ...state, step: { kind: 'checking' } } : state;
}

/** Returns the state after the port has returned from the command. */
export function recordOutcome(state: SetState, outcome: RunOutcome): SetState {
  if (state.step.kind !== 'running') return state;
  const description = describeOutcome(outcome).replace('the command', 'the set command');
  // A client can give up with any exit status, and its server can still apply the change.
  const mayBeLate = outcome.kind !== 'not_started';
  return { ...state, step: { ...state.step, ending: { description, mayBeLate } } };
}

/** Returns the state after the action `observe`. */
export function recordObservation(state: SetState, hasExited: boolean, nowMs: number): SetState {
  const { step } = state;
  if (step.kind !== 'running') return state;
  if (hasExited) return { ...state, step: { kind: 'verifying', ending: step.ending, sinceMs: nowMs, round: 0 } };
  const ending = step.ending.mayBeLate ? step.ending : UNSEEN;
  return { ...state, step: { ...step, ending, dueAtMs: nowMs + OBSERVE_MS } };
}

/** Makes a waiting retry or test due now, as an operator has asked. */
export function hurry(state: SetState): SetState {
  const { step } = state;
  const isWaiting = (step.kind === 'failed' || step.kind === 'live') && step.dueAtMs !== NEVER;
  return isWaiting ? { ...state, step: { ...step, dueAtMs: 0 } } : state;
}

/** Returns what the hub learns about `wanted`. A failure remains during its retries. */
export function resultOf({ journal, target, step }: SetState, wanted: KnownValue): SetResult {
  if (step.kind === 'running' && step.dueAtMs - step.sinceMs > STUCK_MS)
    return { state: 'failed', cause: 'a set command is still running long after its time limit' };
  if (target.value !== wanted.value) return { state: 'pending' };
  if (journal.failure !== undefined) return { state: 'failed', cause: journal.failure.cause };
  return { state: step.kind === 'live' ? 'live' : 'pending' };
}

function isLastRound({ round }: { readonly round: number }): boolean {
  return round >= VERIFY_AFTER_MS.length - 1;
}

/** Moves the value of the command to the possible ones. An earlier command with that value may be late too. */
function finishCommand({ command, ...journal }: SetJournal, mayBeLate: boolean, { wallMs }: Time): SetJournal {
  if (command === undefined) return journal;
  const earlier = journal.possible.find(({ value }) => value === command.target.value);
  const lateUntilMs = mayBeLate ? Math.ceil(wallMs) + LATE_EFFECT_MS : earlier?.lateUntilMs;
  const others = journal.possible.filter((one) => one !== earlier);
  return { ...journal, possible: [{ ...command.target, lateUntilMs }, ...others] };
}

/** The server accepts one value, so this forgets all others, unless a command can still set them. */
function conclude(journal: SetJournal, accepted: KnownValue, { wallMs }: Time): SetJournal {
  return { ...journal, accepted, possible: journal.possible.filter(({ lateUntilMs = 0 }) => lateUntilMs > wallMs) };
}

function becomeLive(state: SetState, nowMs: number): SetState {
  const { journal, step, target } = state;
  const sinceMs = step.kind === 'live' ? step.sinceMs : nowMs;
  // Clients are locked out until the agent notices a late effect, so the intervals grow slowly.
  const watchMs = Math.min(LONGEST_WATCH_MS, Math.max(SHORTEST_WATCH_MS, (nowMs - sinceMs) / 4));
  const dueAtMs = journal.possible.some(({ value }) => value !== target.value) ? nowMs + watchMs : NEVER;
  const live: Step = { kind: 'live', sinceMs, dueAtMs, misses: 0 };
  return { ...state, journal: { ...journal, failure: undefined }, failures: 0, step: live };
}

function fail(state: SetState, cause: string, nowMs: number): SetState {
  const { target, settings } = state;
  const failures = state.failures + 1;
  const journal = { ...state.journal, failure: { version: target.version, settings, cause } };
  return { ...state, journal, failures, step: { kind: 'failed', dueAtMs: nowMs + retryDelayMs(failures) } };
}

function retryDelayMs(failures: number): number {
  return Math.min(LONGEST_RETRY_MS, FIRST_RETRY_MS * 2 ** (failures - 1));
}
