/** Collects the callers from the pods of a Service in which `rollcall run` reads a mounted Secret. */

import { hash } from 'node:crypto';
import { type CallSpan, convertSpan } from '@rollcall/core/internal/call-time';
import { portGaps, toWrapperNotes, type WrapperNotes } from '@rollcall/core/internal/run';
import type { Clock } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { CoverageGap } from '@rollcall/protocol';
import { type PodAnswer, type PodQuestion, type PodUse, proofOf } from '@rollcall/run/internal/pods';
import type { Endpoint } from '../kubernetes/endpoints.ts';
import { readTokens } from '../listener/acceptance.ts';

/** `unwrapped`: another program has answered. `refused`: the pod does not have the agent's key. */
export type PodReply = PodAnswer | 'unwrapped' | 'refused';

export interface ServicePods {
  list(): Promise<readonly Endpoint[]>;
  /** Rejects if no program of that pod has answered, or if its wrapper accepts none of the tokens. */
  ask(endpoint: Endpoint, question: PodQuestion): Promise<PodReply>;
  close(): void;
}

export interface UseSink {
  /** `time` is on the agent's monotonic clock. */
  note(use: PodUse, time: CallSpan): void;
  /** Uses may have been missed. */
  interrupt(): void;
}

export type KeptPod = { readonly key: string; readonly run: string; readonly until: number };

const PARALLEL_QUESTIONS = 16;
/** Older answers no longer show that a version is unused. */
const FRESH_MS = 5_000;
/** A mesh proxy may have answered in place of a wrapper. */
const ASK_AGAIN_MS = 60_000;
/** Twice as long as a kubelet takes to update a mount. */
const KEY_DELAY_MS = 180_000;
const HOUR_MS = 3_600_000;

interface Pod {
  endpoint: Endpoint;
  askedAtMs: number;
  isUnwrapped: boolean;
  refusedSinceMs?: number | undefined;
  answer?: PodAnswer | undefined;
}

export class WrappedPods {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #source: ServicePods;
  readonly #sink: UseSink;
  readonly #pods = new Map<string, Pod>();
  /** The pods that answered the previous run of the agent, until the first list. */
  #kept: readonly KeptPod[];
  /** The key of the pod that may restart its program. */
  #turn: string | undefined;
  #held: Assignment | undefined;
  /** The pods that have ended without a last answer, since the version to send changed in this rotation. */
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

  hold(assignment: Assignment | undefined): void {
    if (assignment?.send !== this.#held?.send || assignment?.accept.length === 1) this.#lost = undefined;
    this.#held = assignment;
  }

  /** Never rejects. After a failure, the answers grow old, which `gaps` reports. */
  collect(): Promise<void> {
    this.#collecting ??= this.#collect()
      .catch(() => undefined)
      .finally(() => {
        this.#collecting = undefined;
      });
    return this.#collecting;
  }

  async close(): Promise<void> {
    await this.#collecting;
    this.#source.close();
  }

  /** With these, the next run of the agent can tell that no use was missed in between. */
  encode(): KeptPod[] {
    const known = [...this.#pods].flatMap(([key, { answer }]) =>
      answer?.flags.includes('last') === false ? { key, run: answer.run, until: answer.until } : [],
    );
    return [...this.#kept, ...known];
  }

  /** Whether a wrapper accepts other versions than assigned. It may have started after the last probe. */
  isOutdated(): boolean {
    const wanted = this.#held?.accept.map(({ version }) => version) ?? [];
    return this.#answers().some(({ accepts }) =>
      [...accepts, ...wanted].some((one) => accepts.includes(one) !== wanted.includes(one)),
    );
  }

  problem(): 'run_restart_failed' | 'run_token_refused' | 'pod_refuses_agent' | undefined {
    const flags = this.#answers().flatMap((answer) => answer.flags);
    if (flags.includes('failed')) return 'run_restart_failed';
    if (flags.includes('refused')) return 'run_token_refused';
    const nowMs = this.#clock.monotonic();
    const isOverdue = ({ refusedSinceMs = nowMs }: Pod): boolean => nowMs - refusedSinceMs > KEY_DELAY_MS;
    return [...this.#pods.values()].some(isOverdue) ? 'pod_refuses_agent' : undefined;
  }

  /** Whether a pod keeps its callers until its mount has the key of this agent. */
  awaitsKey(): boolean {
    return [...this.#pods.values()].some(({ refusedSinceMs }) => refusedSinceMs !== undefined);
  }

  /** Empty until a wrapper has answered. It then outlasts the pods, so that a deployment does not change what the hub requires. */
  notes(): { readonly wrapper?: WrapperNotes } {
    return this.#isWrapped ? { wrapper: toWrapperNotes(this.#answers().flatMap(({ flags }) => flags)) } : {};
  }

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
      // The hub waits at this gap, and asks no operator.
      ...gapAt('log_behind', (pod) => this.#isBehind(pod)),
      ...gapAt('usage_incomplete', ({ isUnwrapped, endpoint }) => isUnwrapped && endpoint.isReady),
      ...portGaps.flatMap(([flag, code]) => gapAt(code, ({ answer }) => answer?.flags.includes(flag) === true)),
      // The hub ignores this gap unless the quiet window has stalled.
      ...(this.#lost?.hours ? [{ code: 'pods_lost', count: this.#lost.hours, place: `pod/${this.#lost.last}` }] : []),
    ];
  }

  #answers(): PodAnswer[] {
    return [...this.#pods.values()].flatMap(({ answer }) => (answer?.flags.includes('last') === false ? answer : []));
  }

  #isBehind({ answer, askedAtMs, isUnwrapped, endpoint, refusedSinceMs }: Pod): boolean {
    if (refusedSinceMs !== undefined) return true;
    if (answer === undefined) return endpoint.isReady && !isUnwrapped;
    if (answer.flags.includes('last')) return false;
    return (
      answer.flags.includes('more') ||
      answer.holds !== this.#held?.send ||
      this.#clock.monotonic() - askedAtMs > FRESH_MS
    );
  }

  async #collect(): Promise<void> {
    const held = this.#held;
    if (held === undefined) return;
    const tokens = readTokens(held, [...held.accept, ...(held.refuse ?? [])]);
    const question = {
      proofs: tokens.map(([text]) => proofOf(text)),
      versions: tokens.map(([text, { version }]) => ({ version, sha256: hash('sha256', text) })),
    };
    const endpoints = new Map(
      (await this.#source.list()).map((one) => [`${one.name} ${one.address} ${one.port}`, one]),
    );
    for (const [key, pod] of this.#pods) {
      if (endpoints.has(key)) continue;
      this.#forget(pod);
      this.#pods.delete(key);
    }
    for (const [key, endpoint] of endpoints)
      this.#pods.set(key, { askedAtMs: 0, isUnwrapped: false, ...this.#pods.get(key), endpoint });
    this.#resume();
    this.#passTurn(held.send);
    const waiting = this.#pods.entries();
    const work = async (): Promise<void> => {
      for (const [key, pod] of waiting) await this.#ask(pod, { ...question, mayRestart: key === this.#turn });
    };
    await Promise.all(Array.from({ length: PARALLEL_QUESTIONS }, work));
  }

  #resume(): void {
    for (const { key, run, until } of this.#kept) {
      const pod = this.#pods.get(key);
      if (pod === undefined) this.#sink.interrupt();
      else pod.answer = { run, until, uses: [], accepts: [], holds: 0, flags: ['more'] };
    }
    this.#kept = [];
  }

  /** A program that fails with the new token keeps the turn, so that the others stay as they are. */
  #passTurn(send: number): void {
    const behind = [...this.#pods].filter(
      ([, { answer }]) => answer?.flags.includes('last') === false && answer.holds !== send,
    );
    if (!behind.some(([key]) => key === this.#turn))
      this.#turn = behind.find(([, { answer }]) => answer?.holds !== 0)?.[0];
  }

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
      // A pod that crashes again and again gets no requests, and must not hold a rotation.
      if (!pod.endpoint.isReady && nowMs - pod.askedAtMs > FRESH_MS) this.#forget(pod);
      return;
    }
    pod.askedAtMs = nowMs;
    pod.isUnwrapped = answer === 'unwrapped';
    if (answer === 'unwrapped' || answer.run !== run) this.#forget(pod);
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

  #forget(pod: Pod): void {
    if (pod.answer?.flags.includes('last') === false) this.#lose(pod.endpoint);
    pod.answer = undefined;
  }

  #lose({ name }: Endpoint): void {
    this.#sink.interrupt();
    if (this.#held?.accept.length === 1) return;
    const nowMs = this.#clock.monotonic();
    const firstMs = this.#lost?.firstMs ?? nowMs;
    this.#lost = { firstMs, hours: Math.floor((nowMs - firstMs) / HOUR_MS), last: name };
  }
}
