/**
 * Runs the set command of one check. A set command is the operator's command that changes the value that a server
 * accepts, and the check command tests one value against that server. `plan-set.ts` makes the decisions. This file
 * performs them, and stores the journal: the file that lists every value that the server may currently accept.
 */
import { encodeHex } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { ServiceReport } from '@rollcall/protocol';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { readTokens } from '../../listener/acceptance.ts';
import { problemLine } from '../../reports/problem-line.ts';
import { causeText } from '../../state/files-on-disk.ts';
import type { JournalFile } from '../../state/journal-file.ts';
import { type RunCheck, testValues } from '../test-values.ts';
import {
  type Action,
  FIRST_RETRY_MS,
  hurry,
  nextAction,
  recordObservation,
  recordOutcome,
  recordPostponed,
  recordStart,
  recordTest,
  recordUnstored,
  resultOf,
  resume,
  retarget,
  type SetResult,
  type SetState,
  type Tested,
} from './plan-set.ts';
import type { SetCommandPorts } from './set-command-ports.ts';
import { type KnownValue, parseSetJournal, type SetJournal, setJournalNameOf } from './set-journal.ts';

interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly setCommands: SetCommandPorts;
  readonly isPaused: () => boolean;
  /** Called when the result for the hub has changed. */
  readonly onReport: () => void;
  /** Called when the server is found to accept a different value than before. */
  readonly onChange: () => void;
}

/** What the hub's current assignment requires: the server must accept `wanted`, the version that this host sends. */
interface Desired {
  readonly revision: number;
  readonly wanted: KnownValue;
  /** The values of the assignment's accepted and disabled versions. */
  readonly listed: readonly KnownValue[];
  readonly check: RunCheck;
}

const ID_BYTES = 12;
const SAVE_AGAIN_MS = 10_000;
const VERIFY_POLL_MS = 250;

/**
 * Keeps one server on the version that this host sends. The caller must run `work` and `retryNow` one at a time, and
 * never concurrently with another run of the check.
 */
export class SetCommandFollower {
  readonly #ports: Ports;
  readonly #config: CheckConfig;
  readonly #settings: string;
  readonly #file: JournalFile;
  #desired: Desired | undefined;
  /** Absent until the journal has been read. */
  #state: SetState | undefined;
  #unreadableCause: string | undefined;
  #saved: SetJournal | undefined;
  /** The monotonic time at which to retry a failed read or write of the journal. */
  #diskAtMs = 0;
  #isClosed = false;

  /** `settings` is a digest of `config`. */
  constructor(ports: Ports, config: CheckConfig, settings: string) {
    this.#ports = ports;
    this.#config = config;
    this.#settings = settings;
    this.#file = ports.setCommands.openJournal(setJournalNameOf(config));
  }

  /**
   * Sets the hub's current assignment, and the function that runs the check for it. With `undefined`, no further action
   * starts, and the journal stays as it is.
   */
  hold(current: { readonly assignment: Assignment; readonly run: RunCheck } | undefined): void {
    this.#desired = undefined;
    if (current === undefined) return;
    const { assignment, run: check } = current;
    const tokens = readTokens(assignment, [...assignment.accept, ...(assignment.refuse ?? [])]);
    const listed = tokens.map(([value, { version }]) => ({ version, value }));
    const wanted = listed.find(({ version }) => version === assignment.send);
    this.#desired = wanted && { revision: assignment.revision, wanted, listed, check };
  }

  /** Returns whether the server accepts the wanted value. The result is `failed` while the journal is unreadable. */
  result(): SetResult {
    if (this.#unreadableCause !== undefined) return { state: 'failed', cause: this.#unreadableCause };
    return this.#state && this.#desired ? resultOf(this.#state, this.#desired.wanted) : { state: 'pending' };
  }

  /** Returns the result for the heartbeat, or `undefined` if there is no assignment. */
  report(): ServiceReport['setCommand'] {
    if (this.#desired === undefined) return undefined;
    const result = this.result();
    const cause = result.state === 'failed' && { cause: result.cause.slice(0, limits.placeCharacters) };
    return { revision: this.#desired.revision, state: result.state, ...cause };
  }

  /** Returns whether `work` has anything to do now. */
  isDue(): boolean {
    if (this.#desired === undefined || this.#isClosed) return false;
    const needsDisk = this.#state === undefined || this.#state.journal !== this.#saved;
    return (needsDisk && this.#ports.clock.monotonic() >= this.#diskAtMs) || this.#plan() !== undefined;
  }

  /** Performs every action that is due, without waiting for later ones. */
  async work(): Promise<void> {
    if (this.#state === undefined) await this.#load();
    for (let planned = this.#plan(); planned !== undefined; planned = this.#plan()) {
      this.#update(planned.state);
      this.#update(await this.#perform(planned.state, planned.action, planned.desired));
    }
    if (this.#state === undefined) return;
    // A pause can stop the loop between the test and the command, and the test must then be repeated.
    this.#update(recordPostponed(this.#state));
    // It is safe to report the result before this write, because both values were stored before the command ran.
    await this.#save(this.#state.journal);
  }

  /**
   * Retries a failure without waiting for its backoff. Resolves when the check has verified the result, or earlier if
   * the follower is paused, is closed or loses its assignment.
   */
  async retryNow(): Promise<void> {
    if (this.#state === undefined) await this.#load();
    this.#state &&= hurry(this.#state);
    await this.work();
    while (this.#state?.step.kind === 'verifying' && this.#desired && !this.#isClosed && !this.#ports.isPaused()) {
      await this.#ports.clock.sleep(VERIFY_POLL_MS);
      await this.work();
    }
  }

  /** Starts no further action. A running command finishes, and the next follower of this journal verifies it. */
  close(): void {
    this.#isClosed = true;
  }

  /** Returns the next action with the state that it applies to, or `undefined` if nothing is due. Changes nothing. */
  #plan(): { readonly state: SetState; readonly action: Action; readonly desired: Desired } | undefined {
    const { clock, isPaused, setCommands } = this.#ports;
    const desired = this.#desired;
    if (this.#state === undefined || desired === undefined || this.#isClosed) return undefined;
    const state = retarget(this.#state, desired.wanted);
    const action = nextAction(state, {
      ...{ monotonicMs: clock.monotonic(), listed: desired.listed },
      ...{ isPaused: isPaused(), hasHeardFromHub: setCommands.hasHeardFromHub() },
    });
    return action && { state, action, desired };
  }

  async #perform(state: SetState, action: Action, { check }: Desired): Promise<SetState> {
    const { clock, isPaused, setCommands } = this.#ports;
    switch (action.kind) {
      case 'test': {
        const tested = await findAccepted(check, action.values);
        // A pause cancels the remaining runs, so the result would be wrong.
        if (isPaused()) return state;
        return recordTest(state, tested, { monotonicMs: clock.monotonic(), wallMs: clock.now() });
      }
      case 'set':
        return this.#runCommand(state, action.present);
      case 'observe':
        return recordObservation(state, await setCommands.hasExited(action.id), clock.monotonic());
    }
  }

  /** Stores the journal, and then runs the set command. The command does not run if the write fails. */
  async #runCommand(state: SetState, present: KnownValue): Promise<SetState> {
    const { clock, random, log, setCommands } = this.#ports;
    const { name, unit, setCommand: command = '' } = this.#config;
    const { target } = state;
    const id = encodeHex(random(ID_BYTES));
    const started = recordStart(state, id, clock.monotonic());
    const cause = await this.#save(started.journal);
    if (cause !== undefined) return recordUnstored(state, cause, clock.monotonic());
    // A pause or a rollback may have arrived during the write.
    if (this.#plan()?.action.kind !== 'set') return recordPostponed(state);
    this.#update(started);
    log.info('running the set command', { service: name, from: present.version, to: target.version });
    const outcome = await setCommands.run({ id, command, unit, value: target.value, oldValue: present.value });
    return recordOutcome(started, outcome);
  }

  async #load(): Promise<void> {
    const { clock } = this.#ports;
    const before = this.result();
    try {
      const journal = parseSetJournal(await this.#file.read());
      this.#unreadableCause = undefined;
      this.#state = this.#desired && resume(journal, this.#desired.wanted, this.#settings, clock.monotonic());
    } catch (error) {
      const file = setJournalNameOf(this.#config);
      this.#unreadableCause = `the agent cannot read the file ${file} in its state directory (${causeText(error)})`;
      this.#diskAtMs = clock.monotonic() + FIRST_RETRY_MS;
    }
    this.#announce(before);
  }

  /** Writes the journal. Resolves to `undefined` on success, or to the cause of the failure. */
  async #save(journal: SetJournal): Promise<string | undefined> {
    this.#saved = undefined;
    try {
      await this.#file.save(journal);
      this.#saved = journal;
      return undefined;
    } catch (error) {
      this.#diskAtMs = this.#ports.clock.monotonic() + SAVE_AGAIN_MS;
      return causeText(error);
    }
  }

  #update(state: SetState): void {
    const before = this.result();
    const hasChanged = state.journal.accepted?.value !== this.#state?.journal.accepted?.value;
    this.#state = state;
    if (hasChanged) this.#ports.onChange();
    this.#announce(before);
  }

  /** If the result differs from `before`, calls `onReport`, and logs a warning for a failure. */
  #announce(before: SetResult): void {
    const result = this.result();
    if (JSON.stringify(result) === JSON.stringify(before)) return;
    if (result.state === 'failed')
      this.#ports.log.warn(...problemLine('set_command_failed', { service: this.#config.name, cause: result.cause }));
    this.#ports.onReport();
  }
}

/** Runs the check with each value in order, and returns the first value that succeeds, or why the first run failed. */
async function findAccepted(check: RunCheck, values: readonly KnownValue[]): Promise<Tested> {
  const result = await testValues(check, { references: values.map(({ value }) => value), values: [] });
  if (result.kind === 'inconclusive') return { cause: result.cause };
  return { accepted: values.find(({ value }) => result.accepted.includes(value)) as KnownValue };
}
