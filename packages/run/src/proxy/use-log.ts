/**
 * Records which callers have sent which version of a token (the "uses") to a wrapper (`rollcall run`) in a Kubernetes
 * pod. The cluster's agent fetches them periodically with a "question" (see `pod-messages.ts`). Each question confirms
 * how far the agent has read. Reading alone removes nothing, so a lost answer loses no use.
 *
 * A mounted Secret contains no version numbers, so the wrapper identifies each token by a number that is derived from
 * its digest (`numberOf`), and translates it to the real version when it answers.
 */

import { hash } from 'node:crypto';
import { type CallSpan, joinSpans, relativeTo, seenAt } from '@rollcall/core/internal/call-time';
import type { Claim } from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { numberOf } from '../credentials/mounted-tokens.ts';
import type { Tokens } from '../plan.ts';
import {
  type PodAnswer,
  type PodQuestion,
  type PodUse,
  proofOf,
  SOURCE_CHARACTERS,
  USES_PER_ANSWER,
} from './pod-messages.ts';

type Use = Omit<PodUse, 'ageMs'> & { readonly time: CallSpan };

/** The limit on distinct uses between two questions. Further callers are counted under the source `unknown`. */
const MAX_WAITING = 10_000;
const MAX_LOGGED = 2 * MAX_WAITING;
/** How many confirmed uses are kept, in case a second reader has not fetched them yet. */
const KEPT_AFTER_READING = 1_000;

/** The minimum time that a stopping pod keeps serving. The change to its endpoints reaches every node within it. */
const LINGER_MS = 5_000;
const IDLE_MS = 2_000;
/**
 * The maximum time that a stopping pod keeps serving. Together with `LAST_QUESTION_MS`, this leaves the program 7 of
 * the 30 seconds that Kubernetes allows by default.
 */
const MAX_LINGER_MS = 20_000;
const LAST_QUESTION_MS = 3_000;
const POLL_MS = 50;

/** The log of one wrapper process. `run` is an id that changes when the wrapper restarts. */
export class UseLog {
  /** The wrapper's current claims (its reports about the program), whose kinds are sent as flags in each answer. */
  claims: readonly Claim[] = [];
  /** The digests of the tokens in the last question. They include disabled tokens, which the Secret lacks. */
  known: Tokens['disabled'] = [];
  /** Maps the derived number of each token in `known` to its real version. */
  versions: ReadonlyMap<number, number> = new Map();
  /** Whether the agent's last question allowed a restart. A pod that no agent queries needs no permission. */
  mayRestart = true;
  readonly #clock: Pick<Clock, 'monotonic' | 'sleep'>;
  readonly #run: string;
  /** The uses since the last question, merged by version, source and user agent. */
  readonly #waiting = new Map<string, Use>();
  /** The uses that the agent can read. The first one is at position `#dropped`. */
  #logged: readonly Use[] = [];
  #dropped = 0;
  #calls = 0;
  /** The highest position that an agent has confirmed. An agent that has restarted continues from here. */
  #confirmed = 0;
  #lastUseMs = Number.NEGATIVE_INFINITY;
  #stage: 'serving' | 'stopping' | 'collected' = 'serving';

  constructor(clock: Pick<Clock, 'monotonic' | 'sleep'>, run: string) {
    this.#clock = clock;
    this.#run = run;
  }

  /**
   * Records `times` requests that a caller made with `version`. `agent` is the caller's user agent. If another process
   * observed the requests, `reported` says when.
   */
  count(version: number, address: string, agent: string, times = 1, reported?: CallSpan): void {
    const source = address.slice(0, SOURCE_CHARACTERS);
    const userAgent = agent.slice(0, limits.userAgentCharacters);
    const key = `${version} ${source} ${userAgent}`;
    const known = this.#waiting.get(key);
    const count = times + (known?.count ?? 0);
    const atMs = this.#clock.monotonic();
    const time = reported ?? seenAt(atMs, { source: this.#run, position: ++this.#calls });
    // Rollcall's probes continue until the pod is gone, so they must not delay its shutdown.
    if (!userAgent.startsWith('rollcall-probe/')) this.#lastUseMs = atMs;
    if (count === times && this.#waiting.size >= MAX_WAITING && key !== `${version} unknown `)
      this.count(version, 'unknown', '', times, time);
    else
      this.#waiting.set(key, { version, source, userAgent, count, time: known ? joinSpans(known.time, time) : time });
  }

  /**
   * Records a request with one of the program's own credentials. It is not logged, but keeps a stopping pod serving.
   */
  recordOtherUse(): void {
    this.#lastUseMs = this.#clock.monotonic();
  }

  /**
   * Returns the uses after the position that the question confirms, up to `USES_PER_ANSWER`, and the pod's state. Also
   * stores the question's versions and `mayRestart`. Returns `undefined`, and changes nothing, unless the question
   * proves knowledge of an accepted token.
   */
  answer(question: PodQuestion, accept: Tokens['accept'], programToken: string | undefined): PodAnswer | undefined {
    // Compare digests, so that the timing of the comparison reveals nothing.
    const proofs = new Set(question.proofs.map((proof) => hash('sha256', proof)));
    if (!accept.some(({ token }) => proofs.has(hash('sha256', proofOf(token))))) return undefined;
    this.mayRestart = question.mayRestart;
    this.known = question.versions.map(({ sha256 }) => ({ sha256, version: numberOf(sha256) }));
    this.versions = new Map(question.versions.map(({ sha256, version }) => [numberOf(sha256), version]));
    const versionOf = (token: { readonly version: number } | undefined): number =>
      this.versions.get(token?.version ?? 0) ?? 0;
    const after =
      question.run === this.#run ? Math.min(question.after, this.#dropped + this.#logged.length) : this.#confirmed;
    this.#advance(after);
    const start = Math.max(0, after - this.#dropped);
    const uses = this.#logged.slice(start, start + USES_PER_ANSWER);
    const more = start + uses.length < this.#logged.length;
    const flags = { more, lost: after < this.#dropped, last: this.#stage !== 'serving' && !more };
    if (flags.last) this.#stage = 'collected';
    const nowMs = this.#clock.monotonic();
    return {
      run: this.#run,
      until: this.#dropped + start + uses.length,
      uses: uses.map(({ time, ...use }) => ({
        ...use,
        version: versionOf(use),
        ageMs: Math.max(0, Math.round(nowMs - time.latestMs)),
        time: relativeTo(nowMs, time),
      })),
      accepts: accept.map(versionOf),
      holds: versionOf(accept.find(({ token }) => token === programToken)),
      flags: [
        ...this.claims.map(({ kind }) => kind),
        ...Object.entries(flags).flatMap(([flag, isSet]) => (isSet ? flag : [])),
      ],
    };
  }

  /**
   * Delays a pod's shutdown, because its Service still sends requests after the stop signal. Waits 5 seconds, then
   * until no request is in progress and none has arrived for 2 seconds, but at most 20 seconds in total. Finally, it
   * waits up to 3 seconds for the agent to fetch the last uses.
   */
  async linger(isBusy: () => boolean): Promise<void> {
    const clock = this.#clock;
    const wait = async (mostMs: number, isOver: () => boolean): Promise<void> => {
      for (const untilMs = clock.monotonic() + mostMs; clock.monotonic() < untilMs && !isOver(); )
        await clock.sleep(POLL_MS);
    };
    this.resume();
    await clock.sleep(LINGER_MS);
    await wait(MAX_LINGER_MS - LINGER_MS, () => !isBusy() && clock.monotonic() - this.#lastUseMs >= IDLE_MS);
    this.#stage = 'stopping';
    await wait(LAST_QUESTION_MS, () => this.#stage === 'collected');
  }

  /** Returns to normal operation after `linger`, so that answers no longer carry the flag `last`. */
  resume(): void {
    this.#stage = 'serving';
  }

  /** Records the confirmed position, appends the waiting uses to the log, and drops old or surplus uses. */
  #advance(after: number): void {
    this.#confirmed = Math.max(this.#confirmed, after);
    const all = [...this.#logged, ...this.#waiting.values()];
    const surplus = Math.max(0, all.length - MAX_LOGGED, this.#confirmed - KEPT_AFTER_READING - this.#dropped);
    this.#waiting.clear();
    this.#logged = all.slice(surplus);
    this.#dropped += surplus;
  }
}
