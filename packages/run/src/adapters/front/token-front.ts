/** The front of `--listen`: the proxy, and what its requests say about each process of the program. */
import type { Claim } from '@rollcall/core/internal/run';
import type { ProxyPlan, Token, Tokens } from '../../plan.ts';
import type { ListenerVerdict } from '../../proxy/judge-listeners.ts';
import { judgeAnswers, type ProgramAnswers } from '../../proxy/program-answers.ts';
import type { UseLog } from '../../proxy/use-log.ts';
import { warn } from '../system/log.ts';
import { askBackend, inspectBackend } from './backend.ts';
import type { Target } from './call.ts';
import type { Backend, Front, Readiness } from './front.ts';
import { TokenProxy } from './proxy.ts';

interface Earlier {
  readonly token: Token;
  readonly answers: ProgramAnswers;
}

interface Answered extends Target {
  readonly backend: Backend;
  readonly listener: ListenerVerdict;
  /** The process before the switch. */
  readonly before: Earlier | undefined;
}

export class TokenFront implements Front {
  readonly log: UseLog | undefined;
  readonly #plan: ProxyPlan;
  readonly #proxy: TokenProxy;
  readonly #answered = new WeakMap<Backend, Answered>();
  /** The last process that got the traffic. */
  #last: Answered | undefined;
  #isServing = false;
  #isMisplaced = false;
  #hasWarned = false;

  constructor(plan: ProxyPlan, isMounted: boolean) {
    this.#plan = plan;
    this.#proxy = new TokenProxy(plan, isMounted);
    this.log = this.#proxy.log;
  }

  listen(): Promise<void> {
    return this.#proxy.listen();
  }

  look(tokens: Tokens | undefined): void {
    if (tokens !== undefined) this.#proxy.update(tokens);
    const place = this.#proxy.misplaced?.place;
    if (place !== undefined && !this.#isMisplaced) warn('run_token_misplaced', `it was in ${place}`);
    this.#isMisplaced = place !== undefined;
    if (this.#hasWarned || !this.#hasOnlyRefused() || this.isWorse()) return;
    this.#hasWarned = true;
    warn('run_token_refused');
  }

  claims(): Claim[] {
    const last = this.#last;
    const all: Claim[] = [{ kind: 'proxies', version: 0, id: this.#proxy.id }];
    if (last !== undefined && last.listener !== 'loopback')
      all.push({ kind: last.listener === 'exposed' ? 'exposed' : 'unlisted', version: 0, id: last.to.port });
    if (this.#isMisplaced) all.push({ kind: 'misplaced', version: 0, id: this.#plan.listen.port });
    if (last !== undefined && this.#hasOnlyRefused())
      all.push({ kind: 'refused', version: last.backend.token.version, id: process.pid });
    return all;
  }

  isWorse(): boolean {
    return this.#isServing && this.#last !== undefined && isWorse(this.#last);
  }

  async probe(backend: Backend, timeoutMs: number, isLate: boolean): Promise<Readiness> {
    const { to, token } = backend;
    const listener = await inspectBackend(to, this.#proxy.address);
    if (listener === 'foreign') return 'taken';
    if (listener === 'none') return 'waiting';
    const status = await askBackend(this.#plan, to, token.token, timeoutMs);
    const before = this.#findEarlier(backend);
    // 503 usually means that the program is still loading. Some always answer so at this path.
    if (status === undefined || (status === 503 && before?.answers.readyStatus !== 503 && !isLate)) return 'waiting';
    if (listener !== 'loopback' && listener !== this.#last?.listener) warn(`run_backend_${listener}`);
    const answers = { readyStatus: status, routes: new Map(), hasPassed: false };
    const previous = before?.token.token === token.token ? undefined : before?.token;
    const answered = { backend, to, token: token.token, answers, previous, listener, before };
    this.#answered.set(backend, answered);
    return isWorse(answered) ? 'worse' : 'ready';
  }

  serve(backend: Backend): void {
    const answered = this.#answered.get(backend);
    if (answered === undefined) return;
    this.#last = answered;
    this.#isServing = true;
    this.#proxy.serve(answered);
  }

  drain(timeoutMs: () => number): Promise<void> {
    return this.#proxy.drain(timeoutMs);
  }

  async awaitEnd(backend: Backend, timeoutMs: () => number): Promise<void> {
    const answered = this.#answered.get(backend);
    if (answered !== undefined) await this.#proxy.awaitEnd(answered, timeoutMs);
  }

  disconnect(backend: Backend): void {
    const answered = this.#answered.get(backend);
    if (answered === this.#last) this.#isServing = false;
    if (answered !== undefined) this.#proxy.disconnect(answered);
  }

  linger(): Promise<void> {
    return this.#proxy.linger();
  }

  followStop(): Promise<void> {
    return this.#proxy.followStop();
  }

  close(isOrderly: boolean): Promise<void> {
    return this.#proxy.close(isOrderly);
  }

  /** The way back is not compared with the process that has failed. */
  #findEarlier({ isWayBack, token }: Backend): Earlier | undefined {
    const last = this.#last;
    const earlier = last && { token: last.backend.token, answers: last.answers };
    return isWayBack ? [earlier, last?.before].find((one) => one?.token.token === token.token) : earlier;
  }

  #hasOnlyRefused(): boolean {
    return this.#isServing && this.#last !== undefined && judgeAnswers(this.#last.answers, undefined) === 'doubtful';
  }
}

function isWorse({ answers, before }: Answered): boolean {
  return judgeAnswers(answers, before?.answers) === 'worse';
}
