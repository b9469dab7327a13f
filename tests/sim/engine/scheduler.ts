/**
 * The simulator's deterministic scheduler, which also keeps the virtual time.
 *
 * Whenever a task awaits the database, a file, the network or a clock, it is suspended ("parked") here. Each step
 * resumes one parked task that is due, chosen by the seed, and runs it until it parks again. The same seed therefore
 * always produces the same interleaving. A crash discards all parked tasks of a process, so it can occur at any await.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Dice } from './dice.ts';
import type { Trace } from './trace.ts';

/** A unit of work in one process, such as a request, a job or the loop of an agent. */
export interface Task {
  readonly process: string;
  readonly name: string;
  /** The host that the request claims to come from; `undefined` for operators and jobs. */
  readonly host: string | undefined;
  /** The number of this task's waits that are currently parked. */
  parked: number;
  hasEnded: boolean;
}

/** A pending wait. `wake` ends it early. */
export interface Waiting {
  readonly due: Promise<void>;
  wake(): void;
}

interface Parked {
  readonly task: Task | undefined;
  readonly what: string;
  /** When the wait is over. With Infinity, it lasts until `wake` is called. */
  dueMs: number;
  readonly resume: () => void;
  /** Whether resuming it counts toward `Scheduler.events`. It is `false` for awaits of the database or a file. */
  readonly isEvent: boolean;
}

/** A broken guarantee, or a broken rule of the simulator. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly rule: string;

  constructor(rule: string, message: string) {
    super(`${rule}: ${message}`);
    this.rule = rule;
  }
}

const drain = promisedImmediate(setImmediate);

/**
 * Tracks the current task across awaits. All runs share one instance, because each additional instance slows down every
 * promise.
 */
const running = new AsyncLocalStorage<Task>();

export class Scheduler {
  /** The true virtual time. The simulated machines see only their own clocks, which can be wrong. */
  nowMs = 0;
  steps = 0;
  /** The number of steps, not counting those that resumed a `park`, such as a database or file operation. */
  events = 0;
  readonly #dice: Dice;
  readonly #trace: Trace;
  readonly #onTaskFailed: (task: Task, error: unknown) => void;
  #parked: Parked[] = [];
  /** The parked waits of each paused process. They are kept out of `#parked` until the process resumes. */
  readonly #paused = new Map<string, Parked[]>();
  /** Unfinished tasks that have no parked wait, because they wait for another task of their process. */
  readonly #unparked = new Set<Task>();
  /** The signals that waiting tasks listen to. A killed task never removes its listener, so `close` does that. */
  readonly #signals = new Map<Waiting, AbortSignal>();

  constructor(dice: Dice, trace: Trace, onTaskFailed: (task: Task, error: unknown) => void) {
    this.#dice = dice;
    this.#trace = trace;
    this.#onTaskFailed = onTaskFailed;
  }

  /** The task that is running, or `undefined` outside of any task. */
  get current(): Task | undefined {
    return running.getStore();
  }

  /** The tasks that wait for another task of their process, such as the one that runs a shared transaction. */
  get blocked(): readonly Task[] {
    return [...this.#unparked];
  }

  /**
   * Creates and returns a task of `process`, which starts `work` in a later step. If `work` rejects, the error is
   * passed to `onTaskFailed`.
   */
  spawn(process: string, name: string, work: () => Promise<void>, host?: string): Task {
    const task: Task = { process, name, host, parked: 0, hasEnded: false };
    this.#add({
      task,
      what: 'begins',
      dueMs: this.nowMs,
      isEvent: true,
      resume: () => {
        running.run(task, work).then(
          () => {
            task.hasEnded = true;
          },
          (error: unknown) => {
            task.hasEnded = true;
            this.#onTaskFailed(task, error);
          },
        );
      },
    });
    return task;
  }

  /** Calls `act` after `delayMs`. The event belongs to no process, so it survives crashes. */
  after(delayMs: number, what: string, act: () => void): void {
    this.#add({ task: undefined, what, dueMs: this.nowMs + delayMs, isEvent: true, resume: act });
  }

  /** Parks the running task for `delayMs`. Throws a `Violation` (`unparked`) if no task is running. */
  park(what: string, delayMs = 0): Promise<void> {
    return this.#wait(what, delayMs, false).due;
  }

  /** Like `park`, but the returned `wake` can end the wait early, and resuming the task counts as an event. */
  wait(what: string, delayMs: number): Waiting {
    return this.#wait(what, delayMs, true);
  }

  /** Awaits `waiting`, which ends early if `signal` aborts. */
  async until(waiting: Waiting, signal: AbortSignal | undefined): Promise<void> {
    if (signal === undefined) return waiting.due;
    signal.addEventListener('abort', waiting.wake, { once: true });
    this.#signals.set(waiting, signal);
    await waiting.due;
    signal.removeEventListener('abort', waiting.wake);
    this.#signals.delete(waiting);
  }

  /**
   * Removes the remaining abort listeners. Call it after a run, because Node keeps a signal from `AbortSignal.any` in
   * memory while it has a listener, and with it the whole run.
   */
  close(): void {
    for (const [waiting, signal] of this.#signals) signal.removeEventListener('abort', waiting.wake);
  }

  /** Simulates SIGKILL: discards all parked tasks of the process, so that their awaits never return. */
  kill(process: string): void {
    this.#paused.delete(process);
    this.#parked = this.#parked.filter((parked) => parked.task?.process !== process);
    for (const task of this.#unparked) if (task.process === process) this.#unparked.delete(task);
  }

  /** Simulates SIGSTOP: no task of the process runs until `resume` is called. */
  pause(process: string): void {
    if (this.isPaused(process)) return;
    const own = this.#parked.filter((parked) => parked.task?.process === process);
    this.kill(process);
    this.#paused.set(process, own);
  }

  resume(process: string): void {
    this.#parked.push(...(this.#paused.get(process) ?? []));
    this.#paused.delete(process);
  }

  isPaused(process: string): boolean {
    return this.#paused.has(process);
  }

  /**
   * Advances time until a task or event is due, runs it until it parks again, and returns `true`. If nothing is due by
   * `untilMs`, advances time to `untilMs` and returns `false`. Throws a `Violation` (`unparked`) if a task awaits
   * something outside the scheduler.
   */
  async step(untilMs: number): Promise<boolean> {
    const index = this.#choose(untilMs);
    if (index === undefined) return false;
    const [parked] = this.#parked.splice(index, 1) as [Parked];
    const { task } = parked;
    this.steps += 1;
    if (parked.isEvent) this.events += 1;
    this.#trace.mix(`${this.nowMs} ${task?.process ?? ''} ${task?.name ?? ''} ${parked.what}`);
    if (task !== undefined) {
      task.parked -= 1;
      this.#unparked.add(task);
    }
    parked.resume();
    await drain();
    for (const unparked of this.#unparked) this.#assertParked(unparked, parked.what);
    return true;
  }

  /** Fails if a task awaits something outside the scheduler, such as a real timer or a promise that never settles. */
  #assertParked(task: Task, after: string): void {
    if (task.hasEnded || task.parked > 0) {
      this.#unparked.delete(task);
      return;
    }
    // A task may await another task of its process, but only one that has started and is not in the middle of a sleep.
    const waitsForSibling = this.#parked.some(
      ({ task: other, what, dueMs }) =>
        other?.process === task.process && what !== 'begins' && (what !== 'sleeps' || dueMs <= this.nowMs),
    );
    if (waitsForSibling) return;
    throw new Violation(
      'unparked',
      `${task.name} of ${task.process} awaits something that is not parked, after ${after}`,
    );
  }

  #wait(what: string, delayMs: number, isEvent: boolean): Waiting {
    const task = this.current;
    if (task === undefined) throw new Violation('unparked', `${what} is awaited outside of any task`);
    let parked: Parked | undefined;
    const due = new Promise<void>((resolve) => {
      parked = this.#add({ task, what, dueMs: this.nowMs + delayMs, isEvent, resume: resolve });
    });
    return {
      due,
      wake: () => {
        if (parked !== undefined) parked.dueMs = Math.min(parked.dueMs, this.nowMs);
      },
    };
  }

  #add(parked: Parked): Parked {
    if (parked.task !== undefined) parked.task.parked += 1;
    (this.#paused.get(parked.task?.process ?? '') ?? this.#parked).push(parked);
    return parked;
  }

  /**
   * Advances time to the earliest wait, and returns the index of a random wait that is due. Returns `undefined` if none
   * is due by `untilMs`.
   */
  #choose(untilMs: number): number | undefined {
    let earliest = Number.POSITIVE_INFINITY;
    for (const { dueMs } of this.#parked) earliest = Math.min(earliest, dueMs);
    if (earliest > untilMs) {
      this.nowMs = Math.max(this.nowMs, untilMs);
      return undefined;
    }
    this.nowMs = Math.max(this.nowMs, earliest);
    const due: number[] = [];
    for (let index = 0; index < this.#parked.length; index += 1) {
      if ((this.#parked[index] as Parked).dueMs <= this.nowMs) due.push(index);
    }
    return this.#dice.pick(due);
  }
}

/**
 * Returns a function that waits until all microtasks have run. It captures the real `setImmediate` before `traps.ts`
 * replaces that global.
 */
function promisedImmediate(immediate: typeof setImmediate): () => Promise<void> {
  return () => new Promise((resolve) => void immediate(resolve));
}
