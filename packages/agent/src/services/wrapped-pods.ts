/**
 * Collects the callers of a Kubernetes Service whose pods run the wrapper (`rollcall run`), which reads its tokens from
 * a mounted Secret and logs each use. `service.ts` calls `collect` about once a second.
 *
 * Each collection lists the Service's pods and asks every wrapper for the uses since its last answer. The question also
 * gives one pod at a time the restart slot: permission to restart its program with the new version.
 *
 * In an answer, `holds` is the version that the program uses, or 0 while it starts. The flag `more` means that further
 * uses are waiting, `lost` that the wrapper dropped some, and `last` that the wrapper is stopping.
 */

import { hash } from 'node:crypto';
import { type CallSpan, convertSpan } from '@rollcall/core/internal/call-time';
import { portGaps, toWrapperNotes, type WrapperNotes } from '@rollcall/core/internal/run';
import type { Clock } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { CoverageGap } from '@rollcall/protocol';
import { type PodAnswer, type PodQuestion, type PodUse, proofOf } from '@rollcall/run/internal/pods';
import type { Endpoint } from '../kubernetes/endpoints.ts';
import { readTokens } from '../listener/acceptance.ts';

/**
 * A wrapper's answer, or `unwrapped` if a program other than the wrapper answered, or `refused` if the pod does not
 * have the public key with which it verifies the agent's questions.
 */
export type PodReply = PodAnswer | 'unwrapped' | 'refused';

/** Access to the pods of one Kubernetes Service. */
export interface ServicePods {
  list(): Promise<readonly Endpoint[]>;
  /**
   * Sends `question` to one pod. Rejects if nothing in the pod answers, or if its wrapper accepts none of the tokens.
   */
  ask(endpoint: Endpoint, question: PodQuestion): Promise<PodReply>;
  close(): void;
}

export interface UseSink {
  /** Receives one collected use. `time` is on the agent's monotonic clock. */
  note(use: PodUse, time: CallSpan): void;
  /** Called when uses may have been missed. */
  interrupt(): void;
}

/** How far the agent has read a pod's uses: `run` identifies the wrapper's run, and `until` the position in its log. */
export type KeptPod = { readonly key: string; readonly run: string; readonly until: number };

const PARALLEL_QUESTIONS = 16;
/** An answer that is older than this no longer shows that a version is unused. */
const FRESH_MS = 5_000;
/** How often a pod without a wrapper is asked again, because a mesh proxy may have answered in the wrapper's place. */
const ASK_AGAIN_MS = 60_000;
/** How long a pod may lack the agent's key before that is a problem: twice a kubelet's delay in updating a mount. */
const KEY_DELAY_MS = 180_000;
const HOUR_MS = 3_600_000;

interface Pod {
  endpoint: Endpoint;
  /** The monotonic time of the last question that the pod answered; 0 if it has answered none. */
  askedAtMs: number;
  isUnwrapped: boolean;
  /** The monotonic time since which the pod has refused questions because it lacks the agent's key. */
  refusedSinceMs?: number | undefined;
  answer?: PodAnswer | undefined;
}

/** Collects the uses from the pods of one Service into a `UseSink`, and reports what the collection may be missing. */
export class WrappedPods {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #source: ServicePods;
  readonly #sink: UseSink;
  readonly #pods = new Map<string, Pod>();
  /** The pods that answered the previous run of the agent. Emptied once this run has listed the pods. */
  #kept: readonly KeptPod[];
  /** The key of the pod that may restart its program. */
  #restartSlotHolder: string | undefined;
  #assignment: Assignment | undefined;
  /**
   * Pods that disappeared without a final answer, since the version to send changed in this rotation: when the first
   * was lost, the whole hours between the first and the latest, and the name of the latest.
   */
  #lost: { readonly firstMs: number; readonly hours: number; readonly last: string } | undefined;
  #isWrapped: boolean;
  #collecting: Promise<void> | undefined;

  constructor(clock: Pick<Clock, 'monotonic'>, source: ServicePods, sink: UseSink, kept: readonly KeptPod[] = []) {
    this.#kept = kept;
    this.#isWrapped = kept.length > 0;
    this.#clock = clock;
    this.#source = source;
    this.#sink = sink;
  }

  /** Sets the versions that the pods should accept and send. Nothing is collected while `assignment` is `undefined`. */
  hold(assignment: Assignment | undefined): void {
    if (assignment?.send !== this.#assignment?.send || assignment?.accept.length === 1) this.#lost = undefined;
    this.#assignment = assignment;
  }

  /**
   * Asks the pods for new uses, or joins the collection that is in progress. Never rejects. After a failure, the
   * previous answers become stale, which `gaps` reports.
   */
  collect(): Promise<void> {
    this.#collecting ??= this.#collect()
      .catch(() => undefined)
      .finally(() => {
        this.#collecting = undefined;
      });
    return this.#collecting;
  }

  /** Waits for a collection that is in progress, and then closes the access to the pods. */
  async close(): Promise<void> {
    await this.#collecting;
    this.#source.close();
  }

  /** Returns the read position of each running wrapper, so that the agent's next run can tell if it missed any use. */
  encode(): KeptPod[] {
    const known = [...this.#pods].flatMap(([key, { answer }]) =>
      answer?.flags.includes('last') === false ? { key, run: answer.run, until: answer.until } : [],
    );
    return [...this.#kept, ...known];
  }

  /**
   * Whether any wrapper accepts other versions than the assigned ones. Its pod may have started after the last probe.
   */
  isOutdated(): boolean {
    const wanted = this.#assignment?.accept.map(({ version }) => version) ?? [];
    return this.#answers().some(({ accepts }) =>
      [...accepts, ...wanted].some((one) => accepts.includes(one) !== wanted.includes(one)),
    );
  }

  /**
   * Returns the first problem that applies, or `undefined`: a wrapper reports a failed restart, a wrapper reports a
   * refused token, or a pod has lacked the agent's key for longer than `KEY_DELAY_MS`.
   */
  problem(): 'run_restart_failed' | 'run_token_refused' | 'pod_refuses_agent' | undefined {
    const flags = this.#answers().flatMap((answer) => answer.flags);
    if (flags.includes('failed')) return 'run_restart_failed';
    if (flags.includes('refused')) return 'run_token_refused';
    const nowMs = this.#clock.monotonic();
    const isOverdue = ({ refusedSinceMs = nowMs }: Pod): boolean => nowMs - refusedSinceMs > KEY_DELAY_MS;
    return [...this.#pods.values()].some(isOverdue) ? 'pod_refuses_agent' : undefined;
  }

  /** Whether any pod refuses questions because its mount lacks this agent's key. The pod stores its uses meanwhile. */
  awaitsKey(): boolean {
    return [...this.#pods.values()].some(({ refusedSinceMs }) => refusedSinceMs !== undefined);
  }

  /**
   * Returns what the wrappers report about themselves, or an empty object until a wrapper has answered. `wrapper` stays
   * present while no pod is running, so that a deployment does not change what the hub requires.
   */
  notes(): { readonly wrapper?: WrapperNotes } {
    return this.#isWrapped ? { wrapper: toWrapperNotes(this.#answers().flatMap(({ flags }) => flags)) } : {};
  }

  /**
   * Returns the reasons why the collected uses may be incomplete, each with one example pod. Returns none if no pod is
   * known to run the wrapper.
   */
  gaps(): CoverageGap[] {
    if (this.#kept.length > 0) return [{ code: 'log_behind' }];
    const pods = [...this.#pods.values()];
    if (!this.awaitsKey() && pods.every(({ answer }) => answer === undefined)) return [];
    const gapAt = (code: string, isAt: (pod: Pod) => boolean): CoverageGap[] =>
      pods
        .filter(isAt)
        .slice(0, 1)
        .map(({ endpoint }) => ({ code, place: `pod/${endpoint.name}` }));
    return [
      // The hub waits for this gap to close, and does not ask an operator.
      ...gapAt('log_behind', (pod) => this.#isBehind(pod)),
      ...gapAt('usage_incomplete', ({ isUnwrapped, endpoint }) => isUnwrapped && endpoint.isReady),
      ...portGaps.flatMap(([flag, code]) => gapAt(code, ({ answer }) => answer?.flags.includes(flag) === true)),
      // The hub ignores this gap unless the quiet window has stalled.
      ...(this.#lost?.hours ? [{ code: 'pods_lost', count: this.#lost.hours, place: `pod/${this.#lost.last}` }] : []),
    ];
  }

  /** Returns the latest answer of each wrapper that is not stopping. */
  #answers(): PodAnswer[] {
    return [...this.#pods.values()].flatMap(({ answer }) => (answer?.flags.includes('last') === false ? answer : []));
  }

  /** Whether the pod may have uses that are not yet collected, or its program does not use the version to send. */
  #isBehind({ answer, askedAtMs, isUnwrapped, endpoint, refusedSinceMs }: Pod): boolean {
    if (refusedSinceMs !== undefined) return true;
    if (answer === undefined) return endpoint.isReady && !isUnwrapped;
    if (answer.flags.includes('last')) return false;
    return (
      answer.flags.includes('more') ||
      answer.holds !== this.#assignment?.send ||
      this.#clock.monotonic() - askedAtMs > FRESH_MS
    );
  }

  async #collect(): Promise<void> {
    const assignment = this.#assignment;
    if (assignment === undefined) return;
    const tokens = readTokens(assignment, [...assignment.accept, ...(assignment.refuse ?? [])]);
    const question = {
      proofs: tokens.map(([text]) => proofOf(text)),
      versions: tokens.map(([text, { version }]) => ({ version, sha256: hash('sha256', text) })),
    };
    const endpoints = new Map(
      (await this.#source.list()).map((one) => [`${one.name} ${one.address} ${one.port}`, one]),
    );
    for (const [key, pod] of this.#pods) {
      if (endpoints.has(key)) continue;
      this.#discardAnswer(pod);
      this.#pods.delete(key);
    }
    for (const [key, endpoint] of endpoints)
      this.#pods.set(key, { askedAtMs: 0, isUnwrapped: false, ...this.#pods.get(key), endpoint });
    this.#resume();
    this.#assignRestartSlot(assignment.send);
    const waiting = this.#pods.entries();
    const work = async (): Promise<void> => {
      for (const [key, pod] of waiting)
        await this.#ask(pod, { ...question, mayRestart: key === this.#restartSlotHolder });
    };
    await Promise.all(Array.from({ length: PARALLEL_QUESTIONS }, work));
  }

  /** Restores the stored read positions. If a stored pod is gone, its uses since the previous run are lost. */
  #resume(): void {
    for (const { key, run, until } of this.#kept) {
      const pod = this.#pods.get(key);
      if (pod === undefined) this.#sink.interrupt();
      else pod.answer = { run, until, uses: [], accepts: [], holds: 0, flags: ['more'] };
    }
    this.#kept = [];
  }

  /**
   * Gives the restart slot to a pod whose program uses an outdated version. A pod keeps the slot until its program uses
   * `send`, so that a program that fails with the new token prevents the other pods from restarting.
   */
  #assignRestartSlot(send: number): void {
    const behind = [...this.#pods].filter(
      ([, { answer }]) => answer?.flags.includes('last') === false && answer.holds !== send,
    );
    if (!behind.some(([key]) => key === this.#restartSlotHolder))
      this.#restartSlotHolder = behind.find(([, { answer }]) => answer?.holds !== 0)?.[0];
  }

  /** Asks one pod for the uses since its last answer, and passes them to the sink. */
  async #ask(pod: Pod, question: Omit<PodQuestion, 'run' | 'after'>): Promise<void> {
    const nowMs = this.#clock.monotonic();
    if (pod.isUnwrapped && nowMs - pod.askedAtMs < ASK_AGAIN_MS) return;
    const { run = '', until: after = 0 } = pod.answer ?? {};
    const answer = await this.#source.ask(pod.endpoint, { ...question, run, after }).catch(() => undefined);
    if (answer === 'refused') {
      pod.refusedSinceMs ??= nowMs;
      return;
    }
    if (answer !== undefined || !pod.endpoint.isReady) pod.refusedSinceMs = undefined;
    if (answer === undefined) {
      // A pod in a crash loop receives no requests, and must not block a rotation.
      if (!pod.endpoint.isReady && nowMs - pod.askedAtMs > FRESH_MS) this.#discardAnswer(pod);
      return;
    }
    pod.askedAtMs = nowMs;
    pod.isUnwrapped = answer === 'unwrapped';
    if (answer === 'unwrapped' || answer.run !== run) this.#discardAnswer(pod);
    this.#isWrapped = answer !== 'unwrapped' || this.#answers().length > 0;
    if (answer === 'unwrapped') return;
    pod.answer = answer;
    if (answer.flags.includes('lost')) this.#sink.interrupt();
    const answeredAt = {
      atLeast: { senderMs: 0, receiverMs: nowMs },
      atMost: { senderMs: 0, receiverMs: this.#clock.monotonic() },
    };
    for (const use of answer.uses) {
      const { ageMs, time = { earliestMs: -ageMs, latestMs: -ageMs, firstMs: -ageMs } } = use;
      this.#sink.note(use, convertSpan(time, answeredAt));
    }
  }

  /** Discards the pod's answer. Unless that answer was the wrapper's final one, uses may have been lost. */
  #discardAnswer(pod: Pod): void {
    if (pod.answer?.flags.includes('last') === false) this.#recordLostPod(pod.endpoint);
    pod.answer = undefined;
  }

  /** Reports that a pod's uses may be lost. During a rotation, also records the loss for the `pods_lost` gap. */
  #recordLostPod({ name }: Endpoint): void {
    this.#sink.interrupt();
    if (this.#assignment?.accept.length === 1) return;
    const nowMs = this.#clock.monotonic();
    const firstMs = this.#lost?.firstMs ?? nowMs;
    this.#lost = { firstMs, hours: Math.floor((nowMs - firstMs) / HOUR_MS), last: name };
  }
}
