/** Keeps the callers of a wrapper in a pod for the agent. Reading removes nothing, so a lost answer loses no use. */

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

/** Further callers between two questions are counted without a name. */
const MAX_WAITING = 10_000;
const MAX_LOGGED = 2 * MAX_WAITING;
/** For a second reader. */
const KEPT_AFTER_READING = 1_000;

/** Endpoints reach every node within this time. */
const LINGER_MS = 5_000;
const IDLE_MS = 2_000;
/** With the next limit, this leaves the program 7 of the 30 seconds that Kubernetes allows by default. */
const MAX_LINGER_MS = 20_000;
const LAST_QUESTION_MS = 3_000;
const POLL_MS = 50;

export class UseLog {
  claims: readonly Claim[] = [];
  /** The tokens of the last question. They include the disabled ones, which the Secret lacks. */
  known: Tokens['disabled'] = [];
  /** The true version of each of them. */
  versions: ReadonlyMap<number, number> = new Map();
  /** A pod that no agent asks gets no turn, and needs none. */
  mayRestart = true;
  readonly #clock: Pick<Clock, 'monotonic' | 'sleep'>;
  readonly #run: string;
  readonly #waiting = new Map<string, Use>();
  #logged: readonly Use[] = [];
  #dropped = 0;
  #calls = 0;
  /** Where an agent continues that has restarted. */
  #confirmed = 0;
  #lastUseMs = Number.NEGATIVE_INFINITY;
  #stage: 'serving' | 'stopping' | 'collected' = 'serving';

  constructor(clock: Pick<Clock, 'monotonic' | 'sleep'>, run: string) {
    this.#clock = clock;
    this.#run = run;
  }

  /** `reported`: when another process saw these requests. */
  count(version: number, address: string, agent: string, times = 1, reported?: CallSpan): void {
    const source = address.slice(0, SOURCE_CHARACTERS);
    const userAgent = agent.slice(0, limits.userAgentCharacters);
    const key = `${version} ${source} ${userAgent}`;
    const known = this.#waiting.get(key);
    const count = times + (known?.count ?? 0);
    const atMs = this.#clock.monotonic();
    const time = reported ?? seenAt(atMs, { source: this.#run, position: ++this.#calls });
    // Probes go on until the pod is gone.
    if (!userAgent.startsWith('rollcall-probe/')) this.#lastUseMs = atMs;
    if (count === times && this.#waiting.size >= MAX_WAITING && key !== `${version} unknown `)
      this.count(version, 'unknown', '', times, time);
    else
      this.#waiting.set(key, { version, source, userAgent, count, time: known ? joinSpans(known.time, time) : time });
  }

  /** A caller with a credential of the program's own keeps the pod serving too. */
  recordOtherUse(): void {
    this.#lastUseMs = this.#clock.monotonic();
  }

  /** `undefined` unless the question proves an accepted token. */
  answer(question: PodQuestion, accept: Tokens['accept'], programToken: string | undefined): PodAnswer | undefined {
    // By digest, so that the time of the comparison reveals nothing.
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

  /** A pod is told to stop while its Service still sends requests. Resolves once they have ended and the agent knows them. */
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

  /** Answers no longer say that they are the last. */
  resume(): void {
    this.#stage = 'serving';
  }

  #advance(after: number): void {
    this.#confirmed = Math.max(this.#confirmed, after);
    const all = [...this.#logged, ...this.#waiting.values()];
    const surplus = Math.max(0, all.length - MAX_LOGGED, this.#confirmed - KEPT_AFTER_READING - this.#dropped);
    this.#waiting.clear();
    this.#logged = all.slice(surplus);
    this.#dropped += surplus;
  }
}
