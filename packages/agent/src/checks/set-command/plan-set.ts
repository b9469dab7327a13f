/**
 * The state machine for a set command: the operator's command that changes the single value that a server accepts. Its
 * goal is that the server accepts the version that this host sends. Only the check command, which tests one value
 * against the server, decides whether a set command has worked. The set command's exit status does not.
 *
 * All functions are pure. `follow-set-command.ts` asks `nextAction` what to do, does it, and applies the result with a
 * `record…` function. The journal is the part of the state that is stored on disk.
 *
 *   checking ─► setting ─► running ─► verifying ─► live, or failed
 *
 * `checking` leads directly to `live` if the server already accepts the target, and to `failed` if it accepts no known
 * value. `live` and `failed` repeat the test of `checking` when it is due. A "late effect" is a change that the server
 * applies after the command has exited. The agent watches for one for a day.
 */
import type { RunOutcome } from '../../token-files/ports.ts';
import { describeOutcome } from '../test-values.ts';
import { SET_COMMAND_TIMEOUT_MS } from './set-command-ports.ts';
import { type KnownValue, listStoredValues, type SetJournal, withoutRepeats } from './set-journal.ts';

/** How a set command finished. `mayBeLate` means that it can still take effect, unless the check shows that it has. */
interface CommandResult {
  readonly description: string;
  readonly mayBeLate: boolean;
}

/** The current step of the state machine. All times are monotonic. */
export type Step =
  | { readonly kind: 'checking' }
  /** The check has just shown that the server accepts `present` instead of the target, so the command runs next. */
  | { readonly kind: 'setting'; readonly present: KnownValue }
  /** The command has started, and one of its processes may still be running. */
  | { readonly kind: 'running'; readonly ending: CommandResult; readonly sinceMs: number; readonly dueAtMs: number }
  /** The command has exited, and the check tests its effect. `round` is an index into `VERIFY_AFTER_MS`. */
  | { readonly kind: 'verifying'; readonly ending: CommandResult; readonly sinceMs: number; readonly round: number }
  /**
   * The server accepts the target. `dueAtMs` is finite while an earlier command can still have a late effect. `misses`
   * counts the consecutive tests in which no value has worked.
   */
  | { readonly kind: 'live'; readonly sinceMs: number; readonly dueAtMs: number; readonly misses: number }
  | { readonly kind: 'failed'; readonly dueAtMs: number };

export interface SetState {
  readonly journal: SetJournal;
  /**
   * The value that the server should accept. It follows the hub's assignment, but does not change between the start of
   * a command and the end of its verification.
   */
  readonly target: KnownValue;
  readonly step: Step;
  /** The number of consecutive failed attempts for `target`. */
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
  /** Whether the hub has responded since the agent started. */
  readonly hasHeardFromHub: boolean;
}

export type Action =
  /** Run the check with each value in turn, until it succeeds. */
  | { readonly kind: 'test'; readonly values: readonly KnownValue[] }
  /** Store the journal of `recordStart`, and only then run the command. */
  | { readonly kind: 'set'; readonly present: KnownValue }
  /** Find out whether a process of the command remains. */
  | { readonly kind: 'observe'; readonly id: string };

/** The first value with which the check succeeded or, if there is none, why its first run failed. */
export type Tested = { readonly accepted: KnownValue } | { readonly cause: string };

/** The status that is reported to the hub. `live` means that the server accepts the wanted value. */
export type SetResult = { readonly state: 'pending' | 'live' } | { readonly state: 'failed'; readonly cause: string };

/** For how long a command without a visible effect is assumed to be able to take effect. */
export const LATE_EFFECT_MS = 86_400_000;
export const FIRST_RETRY_MS = 60_000;
const LONGEST_RETRY_MS = 900_000;
/** The times after the command's exit at which the check runs, until it succeeds with the target. */
const VERIFY_AFTER_MS = [0, 500, 2_000, 5_000];
const OBSERVE_MS = 500;
/** A command that runs for longer than this is reported as failed. systemd should have killed it long before. */
const STUCK_MS = 3 * SET_COMMAND_TIMEOUT_MS;
const SHORTEST_WATCH_MS = 2_000;
const LONGEST_WATCH_MS = 600_000;
const NEVER = Number.POSITIVE_INFINITY;
const EXIT_NOT_OBSERVED: CommandResult = { description: 'the agent did not see the set command exit', mayBeLate: true };

/**
 * Returns the initial state from the stored journal. If the journal shows that the server accepts `wanted`, nothing is
 * tested again. A command that was started but not verified is observed and verified first. A stored failure is retried
 * after `FIRST_RETRY_MS`, or at once if the target or the check's settings have changed.
 */
export function resume(journal: SetJournal, wanted: KnownValue, settings: string, nowMs: number): SetState {
  const { accepted, command, failure } = journal;
  const stored = listStoredValues(journal);
  const target = command?.target ?? wanted;
  const hasFailed = failure?.version === target.version && failure.settings === settings;
  // Record the first value without a test, because the server may be down from now until the hub has dropped it.
  const possible = stored.length === 0 ? [wanted] : journal.possible;
  const state = {
    ...{ target, settings, failures: hasFailed ? 1 : 0 },
    journal: { ...journal, possible, failure: hasFailed ? failure : undefined },
  };
  if (command !== undefined)
    return { ...state, step: { kind: 'running', ending: EXIT_NOT_OBSERVED, sinceMs: nowMs, dueAtMs: nowMs } };
  if (hasFailed) return { ...state, step: { kind: 'failed', dueAtMs: nowMs + FIRST_RETRY_MS } };
  const isLive = failure === undefined && accepted?.value === wanted.value && stored.length === 1;
  return {
    ...state,
    step: isLive ? { kind: 'live', sinceMs: nowMs, dueAtMs: NEVER, misses: 0 } : { kind: 'checking' },
  };
}

/**
 * Returns the state with `wanted` as its target, or the same state while a started command has not been verified.
 * Otherwise a rollback could find that the old value still works, and forget the new value just before a slow server
 * applies it.
 */
export function retarget(state: SetState, wanted: KnownValue): SetState {
  if (state.target.value === wanted.value || state.journal.command !== undefined) return state;
  const journal = { ...state.journal, failure: undefined };
  return { ...state, journal, target: wanted, failures: 0, step: { kind: 'checking' } };
}

/** Returns what to do now, or `undefined` if nothing is due. During a pause, only a running command is observed. */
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
    // Later rounds test the old value first: while the server is still applying the change, that causes no failed
    // login.
    const values = step.round === 0 ? [target] : [journal.accepted ?? [], target].flat();
    return { kind: 'test', values };
  }
  // Do not move to a newer version before the hub has responded. It may have rolled the rotation back while the agent
  // was down, and only the hub can make the clients switch.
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
  const next = { ...state, journal: accepted === undefined ? finished : recordAccepted(finished, accepted, time) };
  if (isLive) return becomeLive(next, time.monotonicMs);
  const answer =
    'accepted' in tested
      ? `the server still accepts version ${tested.accepted.version}`
      : `the check fails with every known version (${tested.cause})`;
  if (step.kind === 'verifying') return fail(next, `${step.ending.description}, and ${answer}`, time.monotonicMs);
  if (accepted !== undefined) return { ...next, step: { kind: 'setting', present: accepted } };
  if (step.kind !== 'live') return fail(next, `the set command did not run, because ${answer}`, time.monotonicMs);
  // Stay `live`: a server that is briefly down has not lost its value.
  const misses = step.misses + 1;
  return { ...next, step: { ...step, misses, dueAtMs: time.monotonicMs + retryDelayMs(misses) } };
}

/**
 * Returns the state in which the command `id` is running. The caller must store its journal, which contains the old and
 * the new value, before it starts the command.
 */
export function recordStart(state: SetState, id: string, nowMs: number): SetState {
  const journal = { ...state.journal, command: { id, target: state.target } };
  return { ...state, journal, step: { kind: 'running', ending: EXIT_NOT_OBSERVED, sinceMs: nowMs, dueAtMs: nowMs } };
}

/**
 * Returns the state after the journal of `recordStart` could not be stored. Pass the state from before `recordStart`.
 */
export function recordUnstored(state: SetState, cause: string, nowMs: number): SetState {
  return fail(state, `the set command did not run, because the agent cannot store its values (${cause})`, nowMs);
}

/**
 * Returns the state after the action `set` was abandoned before the command started. The server is tested again first,
 * because the value that it accepts may change in the meantime.
 */
export function recordPostponed(state: SetState): SetState {
  return state.step.kind === 'setting' ? { ...state, step: { kind: 'checking' } } : state;
}

/** Returns the state after the call that runs the command has returned. The step remains `running` until `observe`. */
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
  const ending = step.ending.mayBeLate ? step.ending : EXIT_NOT_OBSERVED;
  return { ...state, step: { ...step, ending, dueAtMs: nowMs + OBSERVE_MS } };
}

/** Returns the state in which a scheduled retry or test is due immediately. Used when an operator requests a retry. */
export function hurry(state: SetState): SetState {
  const { step } = state;
  const isWaiting = (step.kind === 'failed' || step.kind === 'live') && step.dueAtMs !== NEVER;
  return isWaiting ? { ...state, step: { ...step, dueAtMs: 0 } } : state;
}

/** Returns the status of `wanted` for the hub. A failure is still reported while it is being retried. */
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

/**
 * Removes the command from the journal, and adds its target to the values that the server possibly accepts. If this
 * command cannot have a late effect, an earlier command with the same value still can, so its time limit is kept.
 */
function finishCommand({ command, ...journal }: SetJournal, mayBeLate: boolean, { wallMs }: Time): SetJournal {
  if (command === undefined) return journal;
  const earlier = journal.possible.find(({ value }) => value === command.target.value);
  const lateUntilMs = mayBeLate ? Math.ceil(wallMs) + LATE_EFFECT_MS : earlier?.lateUntilMs;
  const others = journal.possible.filter((one) => one !== earlier);
  return { ...journal, possible: [{ ...command.target, lateUntilMs }, ...others] };
}

/** Records the one value that the server accepts, and forgets all others unless a late effect can still set them. */
function recordAccepted(journal: SetJournal, accepted: KnownValue, { wallMs }: Time): SetJournal {
  return { ...journal, accepted, possible: journal.possible.filter(({ lateUntilMs = 0 }) => lateUntilMs > wallMs) };
}

function becomeLive(state: SetState, nowMs: number): SetState {
  const { journal, step, target } = state;
  const sinceMs = step.kind === 'live' ? step.sinceMs : nowMs;
  // After a late effect, clients are locked out until the agent notices it, so the test intervals grow slowly.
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
