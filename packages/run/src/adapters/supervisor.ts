/** Keeps a program on the current versions: restarts it at a switch, and goes back if it does not start. */
import { writeSync } from 'node:fs';
import { constants } from 'node:os';
import { type ErrorCode, errorTable, RollcallError } from '@rollcall/core/errors';
import { type Claim, describeStartFailure, NO_ANSWER } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import type { Credential } from '../credentials/environment.ts';
import type { RunPlan, Tokens } from '../plan.ts';
import type { ListenerVerdict } from '../proxy/judge-listeners.ts';
import { judgeAnswers, type ProgramAnswers } from '../proxy/program-answers.ts';
import { type HeldClaims, openClaims } from './files/claim-locks.ts';
import { takeCredential } from './files/take-credential.ts';
import { attempt, readTokens } from './files/usable-files.ts';
import { askBackend, inspectBackend } from './front/backend.ts';
import type { TokenProxy } from './front/proxy.ts';
import { type Ending, isInForeground, reapOrphans } from './process/process-tree.ts';
import { Program } from './process/program.ts';
import { SystemdUnit } from './process/systemd-unit.ts';

type Failure = Pick<Claim, 'kind' | 'detail'>;

const LOOK_MS = 200;
const ASK_MS = 25;
/** The limit of each wait before a restart, once the version of the program is refused. */
const URGENT_MS = 2_000;
const RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;

export class Supervisor {
  readonly #plan: RunPlan;
  readonly #proxy: TokenProxy | undefined;
  readonly #clock = createSystemClock();
  #wakeup = new AbortController();
  readonly #unit = new SystemdUnit();
  /** For each secret. The program does not inherit these. */
  readonly #claims: readonly HeldClaims[];
  #tokens: readonly (Tokens | undefined)[] = [];
  #program: Program | undefined;
  /** The run before the last switch. */
  #previous: { readonly credentials: readonly Credential[]; readonly answers: ProgramAnswers | undefined } | undefined;
  #failed:
    | (Failure & { readonly versions: readonly number[]; readonly count: number; readonly retryAtMs: number })
    | undefined;
  #listener: ListenerVerdict = 'loopback';
  #startTimeoutMs: number;
  #hasWarned = false;
  #isMisplaced = false;
  /** The program has not answered in time, and there is no other version to try. */
  #isSilent = false;
  #isRestarting = false;
  #isLingering = false;
  #stopSignal: NodeJS.Signals | undefined;
  #stopSignalAtMs = 0;
  /** Until then, a restarted program may still be starting, and unable to feed systemd's watchdog. */
  #startsUntilMs = 0;

  constructor(plan: RunPlan, proxy: TokenProxy | undefined) {
    this.#plan = plan;
    this.#proxy = proxy;
    this.#startTimeoutMs = plan.startTimeoutMs;
    this.#claims = plan.secrets.map(openClaims);
  }

  /** Resolves when the program has ended for good. */
  async run(): Promise<Ending> {
    await this.#proxy?.listen();
    this.#claim();
    this.#look();
    const looking = setInterval(() => this.#look(), LOOK_MS);
    let isOrderly = false;
    try {
      const ending = await this.#supervise();
      isOrderly = ending.status === 0 || this.#stopSignal !== undefined || ending.signal === 'SIGTERM';
      return ending;
    } finally {
      if (this.#plan.restarts) await this.#program?.stop(this.#timeoutMs);
      clearInterval(looking);
      this.#unit.relay(false);
      this.#unit.close();
      await this.#proxy?.close(isOrderly);
    }
  }

  forward(signal: NodeJS.Signals): void {
    if (signal === 'SIGTERM' && this.#proxy?.log !== undefined && !this.#isLingering) {
      this.#isLingering = true;
      void this.#proxy.linger().then(() => this.forward(signal));
      return;
    }
    const pid = this.#program?.pid;
    if (signal === 'SIGTERM' || signal === 'SIGINT' || signal === 'SIGQUIT')
      [this.#stopSignal, this.#stopSignalAtMs] = [signal, this.#clock.monotonic()];
    const isFromTerminal =
      ['SIGINT', 'SIGQUIT', 'SIGWINCH'].includes(signal) && pid !== undefined && isInForeground(pid);
    if (!isFromTerminal) this.#program?.signal(signal);
    if (signal === 'SIGTERM') void this.#proxy?.followStop();
  }

  async #supervise(): Promise<Ending> {
    const startMs = this.#clock.monotonic();
    await this.#start([], Number.POSITIVE_INFINITY);
    if (this.#plan.adaptsStartTimeout)
      this.#startTimeoutMs = Math.max(this.#startTimeoutMs, 2 * (this.#clock.monotonic() - startMs));
    for (;;) {
      const program = this.#program as Program;
      if (program.ending !== undefined) return program.ending;
      if (this.#plan.restarts) await this.#step(program);
      await this.#pause(LOOK_MS);
    }
  }

  async #step({ credentials }: Program): Promise<void> {
    const withdrawn = credentials.find((_, at) => this.#tokens[at]?.accept.length === 0);
    if (withdrawn !== undefined) throw new RollcallError('run_secret_withdrawn', { secret: withdrawn.secret });
    // Some programs survive the other signals: Java prints its threads on SIGQUIT.
    if (this.#stopSignal !== 'SIGTERM' && this.#clock.monotonic() - this.#stopSignalAtMs > this.#plan.drainTimeoutMs)
      this.#stopSignal = undefined;
    // A program that is shutting down must not be started again.
    if (this.#stopSignal !== undefined || this.#isLingering) return;
    if (this.#failed?.versions.some((version, at) => version !== this.#tokens[at]?.send)) this.#failed = undefined;
    const hasTurn = this.#proxy?.log?.mayRestart !== false;
    const isDue = hasTurn && this.#isBehind() && this.#clock.monotonic() >= (this.#failed?.retryAtMs ?? 0);
    const isWorse = this.#judge() === 'worse' && this.#canGoBack();
    if (!isDue && !isWorse && this.#isAccepted(credentials)) return;
    // Without its files, the program could be stopped but not started.
    if (this.#plan.secrets.some((secret) => readTokens(secret) === undefined)) return;
    this.#isRestarting = true;
    await this.#proxy?.drain(isWorse ? () => URGENT_MS : this.#timeoutMs);
    if (this.#program?.ending === undefined && this.#stopSignal === undefined) {
      if (isWorse) await this.#goBack({ kind: 'refused' });
      else await this.#switch(credentials);
    }
    this.#isRestarting = false;
    if (this.#program?.ending === undefined) this.#proxy?.open();
  }

  async #switch(credentials: readonly Credential[]): Promise<void> {
    // The old versions stay claimed until the new run answers, so that the rotation cannot end them before a way back.
    this.#previous = { credentials, answers: this.#proxy?.answers };
    this.#claim();
    const failure = await this.#start([], this.#startTimeoutMs);
    if (this.#stopSignal !== undefined) return;
    if (failure === undefined) {
      this.#failed = undefined;
      const versions = this.#program?.credentials.map(
        ({ secret, version, acceptPath }) =>
          `${acceptPath === undefined ? `version ${version}` : 'the new token'} of ${secret}`,
      );
      if (!this.#plan.isQuiet) say(`restarted the program with ${versions?.join(' and ')}`);
    } else if (this.#canGoBack()) await this.#goBack(failure);
    else if (failure.detail === NO_ANSWER) await this.#awaitAnswer(Number.POSITIVE_INFINITY);
  }

  async #goBack(failure: Failure): Promise<void> {
    const versions = this.#program?.credentials.map(({ version }) => version) ?? [];
    const count = (this.#failed?.count ?? 0) + 1;
    // A refusal may show only in real requests, so another attempt would lose some again.
    const waitMs =
      failure.kind === 'refused' ? Number.POSITIVE_INFINITY : Math.min(MAX_RETRY_MS, RETRY_MS * 4 ** (count - 1));
    this.#failed = { ...failure, versions, count, retryAtMs: this.#clock.monotonic() + waitMs };
    const previous = this.#previous?.credentials.map(({ version }) => version) ?? [];
    const version = versions.find((one, at) => one !== previous[at]) ?? 0;
    warn(
      failure.kind === 'refused' ? 'run_token_refused' : 'run_restart_failed',
      describeStartFailure({ ...failure, version }, this.#proxy?.log && 'the new token'),
    );
    await this.#start(previous, Number.POSITIVE_INFINITY);
    this.#previous = undefined;
  }

  /** Replaces the running program, if any. */
  async #start(preferred: readonly number[], timeoutMs: number): Promise<Failure | undefined> {
    const before = this.#program;
    this.#proxy?.disconnect();
    await before?.stop(this.#timeoutMs);
    if (this.#stopSignal !== undefined) {
      if (before === undefined) process.exit(128 + constants.signals[this.#stopSignal]);
      return undefined;
    }
    const credentials = this.#plan.secrets.map((secret, at) => takeCredential(secret, preferred[at]));
    if (before !== undefined) this.#startsUntilMs = this.#clock.monotonic() + this.#startTimeoutMs;
    this.#program = new Program(this.#unit.handOver(this.#plan.command), credentials, () => this.#wakeup.abort());
    this.#look();
    for (const { claims } of before?.credentials ?? []) claims.close();
    const failure = await this.#awaitAnswer(timeoutMs);
    if (before === undefined && failure === undefined) this.#proxy?.open();
    return failure;
  }

  async #awaitAnswer(timeoutMs: number): Promise<Failure | undefined> {
    const program = this.#program as Program;
    const startMs = this.#clock.monotonic();
    for (;;) {
      const elapsedMs = this.#clock.monotonic() - startMs;
      if (program.ending !== undefined) return { kind: 'failed', detail: program.ending.status };
      if (this.#proxy === undefined && this.#hasSettled(elapsedMs, timeoutMs)) return undefined;
      if (this.#proxy !== undefined && elapsedMs >= timeoutMs) return { kind: 'failed', detail: NO_ANSWER };
      if (await this.#connect(program, elapsedMs)) return this.#judge() === 'worse' ? { kind: 'refused' } : undefined;
      if (elapsedMs >= this.#startTimeoutMs && this.#proxy !== undefined) {
        if (!this.#isSilent)
          say(`the program does not answer at ${this.#plan.proxy?.to.text}; check --to and --ready-path`);
        this.#isSilent = true;
        if (!this.#isAccepted(program.credentials)) return { kind: 'failed', detail: NO_ANSWER };
      }
      await this.#pause(Math.min(1_000, ASK_MS + elapsedMs / 20));
    }
  }

  /** Without a proxy, a restart has succeeded once the program has lived long enough, or there is no way back. */
  #hasSettled(elapsedMs: number, timeoutMs: number): boolean {
    return elapsedMs >= timeoutMs || !Number.isFinite(timeoutMs) || !this.#canGoBack() || this.#isBehind();
  }

  /** Resolves to whether the program answers. */
  async #connect({ credentials: [checked] }: Program, elapsedMs: number): Promise<boolean> {
    const [plan, startTimeoutMs] = [this.#plan.proxy, this.#startTimeoutMs];
    if (plan === undefined || checked === undefined) return false;
    const listener = await inspectBackend(plan.to, this.#proxy?.address);
    if (listener === 'foreign') throw new RollcallError('run_backend_taken');
    if (listener === 'none') return false;
    const status = await askBackend(plan, checked.token, startTimeoutMs);
    // 503 usually means that the program is still loading. Some always answer so at this path.
    const isLoading = status === 503 && this.#previous?.answers?.readyStatus !== 503 && elapsedMs < startTimeoutMs;
    if (status === undefined || isLoading) return false;
    if (listener !== 'loopback' && listener !== this.#listener) warn(`run_backend_${listener}`);
    this.#listener = listener;
    this.#isSilent = false;
    this.#proxy?.connect(checked.token, status, this.#previous?.credentials[0]);
    return true;
  }

  #look(): void {
    // An unreadable file leaves the last tokens valid.
    this.#tokens = this.#plan.secrets.map((secret, at) => readTokens(secret) ?? this.#tokens[at]);
    if (this.#tokens[0] !== undefined) this.#proxy?.update(this.#tokens[0]);
    const isSwitching = this.#isRestarting && this.#stopSignal === undefined;
    this.#unit.relay(isSwitching);
    if ((isSwitching && !this.#isSilent) || this.#clock.monotonic() < this.#startsUntilMs) this.#unit.feedWatchdog();
    reapOrphans(this.#program?.pid);
    const place = this.#proxy?.misplaced?.place;
    if (place !== undefined && !this.#isMisplaced) warn('run_token_misplaced', `it was in ${place}`);
    this.#isMisplaced = place !== undefined;
    if (this.#judge() === 'doubtful' && !this.#hasWarned) {
      this.#hasWarned = true;
      warn('run_token_refused');
    }
    this.#claim();
  }

  #claim(): void {
    const id = process.pid;
    for (const [at, claims] of this.#claims.entries()) {
      const version = this.#program?.credentials[at]?.version ?? 0;
      const previous = this.#isRestarting ? this.#previous?.credentials[at]?.version : undefined;
      const failed = this.#failed && { ...this.#failed, version: this.#failed.versions[at] ?? 0, id };
      const all: Claim[] = at === 0 ? this.#proxyClaims(version) : [];
      if (this.#plan.restarts && this.#stopSignal === undefined) all.push({ kind: 'restarts', version, id });
      if (previous !== undefined)
        all.push({ kind: 'holds', version: previous, id }, { kind: 'restarts', version: previous, id });
      if (failed !== undefined && failed.version !== (previous ?? version)) all.push(failed);
      claims.set(all);
      if (at === 0 && this.#proxy?.log !== undefined) this.#proxy.log.claims = all;
    }
  }

  #proxyClaims(version: number): Claim[] {
    if (this.#proxy === undefined) return [];
    const all: Claim[] = [{ kind: 'proxies', version: 0, id: this.#proxy.id }];
    const kind = this.#listener === 'exposed' ? 'exposed' : 'unlisted';
    if (this.#listener !== 'loopback') all.push({ kind, version: 0, id: this.#plan.proxy?.to.port ?? 0 });
    if (this.#isMisplaced) all.push({ kind: 'misplaced', version: 0, id: this.#plan.proxy?.listen.port ?? 0 });
    if (this.#judge() !== 'fine') all.push({ kind: 'refused', version, id: process.pid });
    if (this.#isSilent)
      all.push({ kind: 'failed', version: this.#tokens[0]?.send ?? version, id: process.pid, detail: NO_ANSWER });
    return all;
  }

  #judge(): ReturnType<typeof judgeAnswers> {
    const answers = this.#proxy?.answers;
    // Once there is no way back, a route that begins to refuse says nothing about the switch.
    return answers === undefined
      ? 'fine'
      : judgeAnswers(answers, this.#canGoBack() ? this.#previous?.answers : undefined);
  }

  #canGoBack(): boolean {
    return this.#previous !== undefined && this.#isAccepted(this.#previous.credentials);
  }

  #isBehind(): boolean {
    return this.#program?.credentials.some(({ version }, at) => version !== this.#tokens[at]?.send) === true;
  }

  #isAccepted(credentials: readonly Credential[]): boolean {
    return credentials.every(({ token }, at) => this.#tokens[at]?.accept.some((one) => one.token === token));
  }

  readonly #timeoutMs = (): number => {
    const { drainTimeoutMs } = this.#plan;
    return this.#isAccepted(this.#program?.credentials ?? []) ? drainTimeoutMs : Math.min(drainTimeoutMs, URGENT_MS);
  };

  async #pause(ms: number): Promise<void> {
    await this.#clock.sleep(ms, this.#wakeup.signal);
    this.#wakeup = new AbortController();
  }
}

export function warn(code: ErrorCode, cause?: string): void {
  const { text, hint } = errorTable[code];
  say(`${code}: ${text}${cause ? ` (${cause})` : ''}\n  hint  ${hint}`);
}

/** `process.stderr` would make a pipe non-blocking, also for the program. */
function say(text: string): void {
  attempt(() => writeSync(2, `rollcall: ${text}\n`));
}
