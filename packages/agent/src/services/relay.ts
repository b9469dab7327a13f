/** Keeps the usage reports of a library in a pod, and answers the cluster's agent as `rollcall run` does. */
import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import type { Tokens } from '@rollcall/run/internal/credentials';
import { numberOf, type PodAnswer, type PodQuestion, type UseLog } from '@rollcall/run/internal/pods';
import type { UseDates } from './date-uses.ts';
import { parseUsageReport } from './service-usage.ts';

/** A single answer may not arrive. */
const ANSWERS_WITH_LOSS = 5;

export class Relay {
  readonly #log: UseLog;
  readonly #dates: UseDates;
  /** The log's number for each version. Earlier versions stay, because reports lag behind the mount. */
  readonly #numbers = new Map<number, number>();
  #accept: Tokens['accept'] = [];
  #send: string | undefined;
  #answersWithLoss = 0;

  constructor(log: UseLog, dates: UseDates) {
    this.#dates = dates;
    this.#log = log;
  }

  hold({ accept, disabled, send }: Tokens): void {
    for (const { version, sha256 } of disabled) if (sha256) this.#numbers.set(version, numberOf(sha256));
    for (const { version, token } of accept) this.#numbers.set(version, numberOf(hash('sha256', token)));
    this.#accept = accept.map(({ token }) => ({ token, version: numberOf(hash('sha256', token)) }));
    this.#send = accept.find(({ version }) => version === send)?.token;
  }

  /** Throws `malformed_json`, or `usage_version_unknown` after counting the other uses. */
  report(body: Uint8Array): void {
    let unknown: number | undefined;
    const { uses, clock } = parseUsageReport(body);
    for (const { version, source, userAgent, count, ...times } of uses) {
      const number = this.#numbers.get(version);
      if (number === undefined) unknown = version;
      else this.#log.count(number, source, userAgent, count, this.#dates.date(times, clock));
    }
    if (unknown !== undefined) throw new RollcallError('usage_version_unknown', { version: unknown });
  }

  /** A library never repeats a refused report. */
  recordLoss(): void {
    this.#answersWithLoss = ANSWERS_WITH_LOSS;
  }

  /** `undefined` unless the question proves an accepted token. */
  answer(question: PodQuestion): PodAnswer | undefined {
    this.#dates.recordListening();
    const answer = this.#log.answer(question, this.#accept, this.#send);
    if (answer === undefined || this.#answersWithLoss === 0) return answer;
    this.#answersWithLoss -= 1;
    return { ...answer, flags: [...answer.flags, 'lost'] };
  }
}
