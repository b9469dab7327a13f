/**
 * The wrapper is the `rollcall run` process that stays running as the parent of a program, and restarts a daemon when
 * its secrets change. The supervisor (`supervisor/supervise.ts`) makes the decisions. This file performs the
 * supervisor's actions, and reports events back to it. Most errors here only log a warning, so that the program keeps
 * running.
 *
 * A "run" is one process of the program. The optional "front" is the proxy that keeps the program's port open during a
 * restart. The agent writes each secret to a "token file", and exchanges state with the wrapper through "claims", which
 * are file locks. A parameter named `at` is an index into `plan.secrets`.
 */

import { randomInt } from 'node:crypto';
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { CLAIM_IDS, describeStartFailure, readAgentAnswer, toProgramClaims } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { chooseToken } from '../credentials/choose-token.ts';
import { withVersions } from '../credentials/inherited.ts';
import { type Address, PORT_PLACEHOLDER, type Port, type RunPlan, type Token } from '../plan.ts';
import { isReplacing, needsWatchdog, programOf, takesTurns, versionClaimsOf } from '../supervisor/describe.ts';
import { POD_STOP_SIGNALS, PodStop } from '../supervisor/pod-stop.ts';
import { CANNOT_START, hasRollbackVersions, waitLimitMs } from '../supervisor/restart.ts';
import type {
  Answer,
  Exit,
  Settings,
  Signal,
  SupervisorAction,
  SupervisorEvent,
  SupervisorState,
  Transition,
} from '../supervisor/state.ts';
import { STOP_SIGNALS, startSupervisor, supervise } from '../supervisor/supervise.ts';
import { type HeldClaims, NO_CLAIMS, openClaims, readClaims } from './files/claim-locks.ts';
import type { ProcessTemplate, Rendering } from './files/process-template.ts';
import { ProgramFiles } from './files/program-files.ts';
import { type HeldCredential, takeCredential, unreadableError } from './files/take-credential.ts';
import { attempt, readTokens } from './files/usable-files.ts';
import { isListening } from './front/backend.ts';
import type { Backend, Front } from './front/front.ts';
import { pickAddress } from './front/port.ts';
import { KeyCommands } from './process/key-commands.ts';
import { isInForeground } from './process/process-tree.ts';
import { Program } from './process/program.ts';
import type { StopWitness } from './process/stop-witness.ts';
import { SystemdUnit } from './process/systemd-unit.ts';
import { describeError, say, survive, warn, warnAbout } from './system/log.ts';

const POLL_MS = 200;
const MIN_PROBE_INTERVAL_MS = 25;
const NO_AGENT: Answer = { agent: 'none', hasTurn: false, isNoted: false };
/** The signals that a terminal also sends directly to a program in the foreground. */
const FROM_TERMINAL: readonly Signal[] = ['SIGINT', 'SIGQUIT', 'SIGWINCH'];

/** Runs and supervises the program of one `RunPlan`. `run-main.ts` creates one instance. */
export class Wrapper {
  readonly #plan: RunPlan;
  readonly #ports: readonly Port[];
  readonly #front: Front | undefined;
  readonly #witness: StopWitness | undefined;
  readonly #template: ProcessTemplate | undefined;
  /** By run id: the filled-in copy of the `--template` file, which stays open until the run has stopped. */
  readonly #renderings = new Map<number, Rendering>();
  /** For each stop signal, the processes that received it directly the last time, and must not receive it twice. */
  readonly #reached = new Map<Signal, Promise<ReadonlySet<number>>>();
  readonly #clock = createSystemClock();
  readonly #unit: SystemdUnit;
  readonly #program: Program;
  /** The managed files of `--file`, with one entry for each secret. Empty without that flag. */
  readonly #files: readonly ProgramFiles[];
  readonly #keyCommands: KeyCommands | undefined;
  /** The wrapper's own claims, with one entry for each secret. The program does not inherit them. */
  readonly #claims: readonly HeldClaims[];
  readonly #backends = new Map<number, Backend>();
  /** The stops in progress, by run id. A second SIGTERM would abort the graceful shutdown of some programs. */
  readonly #stops = new Map<number, Promise<void>>();
  readonly #exit = Promise.withResolvers<Exit>();
  readonly #podStop: PodStop | undefined;
  readonly #first: Transition;
  #state: SupervisorState;
  #hasBegun = false;

  constructor(
    plan: RunPlan,
    front: Front | undefined,
    witness: StopWitness | undefined,
    template?: ProcessTemplate,
    unit: SystemdUnit = new SystemdUnit(),
  ) {
    this.#unit = unit;
    this.#plan = plan;
    this.#ports = (plan.proxy ?? plan.hold)?.ports ?? [];
    this.#front = front;
    this.#witness = witness;
    this.#template = template;
    this.#program = new Program(plan.standIns);
    this.#files = plan.secrets.flatMap((secret) => (plan.files ? new ProgramFiles(secret, plan.files) : []));
    this.#keyCommands = plan.keyCommands && new KeyCommands(plan, plan.keyCommands, this.#program);
    this.#claims = plan.secrets.map(openClaims);
    const pod = {
      linger: async () => front?.linger?.().catch(warnAbout),
      pass: (signal: Signal) => this.#pass(signal),
      resume: () => front?.resume?.(),
    };
    this.#podStop = front?.log && new PodStop(this.#clock, pod, plan.drainTimeoutMs);
    this.#first = startSupervisor(settingsOf(plan), plan.secrets.map(readTokens), this.#clock.monotonic());
    this.#state = this.#first.state;
  }

  /**
   * Opens the front's port, starts the program, and supervises it. Resolves to how the wrapper should exit once the
   * program has exited and will not be restarted. Rejects only before the first start: with `run_backend_taken` if
   * something already listens at the program's address, or if the front cannot listen.
   */
  async run(): Promise<Exit> {
    for (const { to } of this.#ports)
      if (to !== undefined && (await isListening(to))) throw new RollcallError('run_backend_taken');
    await this.#front?.listen();
    this.#hasBegun = true;
    this.#front?.poll(this.#state.files[0]);
    this.#apply(this.#first);
    const pollTimer = setInterval(() => this.#poll(), POLL_MS);
    const exit = await this.#exit.promise;
    clearInterval(pollTimer);
    this.#unit.close();
    return exit;
  }

  /**
   * Handles a signal that the wrapper has received, normally by forwarding it to the program. In a pod, `PodStop`
   * decides when a stop signal is forwarded. Before the first start, a stop signal exits the wrapper with status 128
   * plus the signal number, and other signals are ignored.
   */
  forward(signal: Signal): void {
    if (!this.#hasBegun) {
      if (this.#isStop(signal)) process.exit(128 + (typeof signal === 'number' ? signal : constants.signals[signal]));
    } else if (this.#podStop !== undefined && this.#isStop(signal)) this.#podStop.take(signal).catch(warnAbout);
    else this.#pass(signal);
  }

  #isStop(signal: Signal): boolean {
    return (this.#podStop === undefined ? STOP_SIGNALS : POD_STOP_SIGNALS).includes(signal) || this.#isFinal(signal);
  }

  /** Returns whether the program is expected to exit: after SIGTERM, or a signal with which systemd stops the unit. */
  #isFinal(signal: Signal): boolean {
    return signal === 'SIGTERM' || this.#unit.settings?.endings.includes(signal) === true;
  }

  #pass(signal: Signal): void {
    const isFinal = this.#isFinal(signal);
    if (isFinal || STOP_SIGNALS.includes(signal)) this.#reached.set(signal, this.#findReached(signal));
    this.#dispatch({ type: 'signaled', signal, isStop: this.#isStop(signal), isFinal });
    if (isFinal) this.#front?.followStop().catch(warnAbout);
  }

  /** Resolves to the processes that have received the signal directly, because it was sent to the whole unit. */
  async #findReached(signal: Signal): Promise<ReadonlySet<number>> {
    const reachable = this.#witness && survive(() => this.#program.listReachable());
    return reachable && (await this.#witness?.hasReachedAll(signal)) ? reachable : new Set();
  }

  #poll(): void {
    const files = this.#plan.secrets.map(readTokens);
    const unread = this.#plan.secrets[files.indexOf(undefined)];
    if (unread !== undefined && this.#plan.restarts) warnAbout(unreadableError(unread));
    // While the token file is unreadable, the tokens that were last read stay valid.
    survive(() => this.#front?.poll(files[0] ?? this.#state.files[0]));
    this.#podStop?.poll();
    this.#relay();
    if (needsWatchdog(this.#state, this.#clock.monotonic())) survive(() => this.#unit.feedWatchdog());
    survive(() => this.#program.reapOrphans());
    this.#dispatch({ type: 'polled', files, isWorse: this.#front?.isWorse() === true });
    if (this.#state.step.name === 'running' && this.#state.stop === undefined)
      survive(() => this.#keyCommands?.poll(this.#state.files, this.#state.settings.id));
  }

  /** Relays the program's pending `sd_notify` messages to systemd. */
  #relay(): void {
    survive(() => this.#unit.relay(isReplacing(this.#state)));
  }

  /** Passes an event to the supervisor, and applies the resulting transition. */
  #dispatch(event: SupervisorEvent): void {
    survive(() => this.#apply(supervise(this.#state, this.#clock.monotonic(), event)));
  }

  /** Stores the new state, publishes it to the agent as claims, and only then starts the actions. */
  #apply({ state, actions }: Transition): void {
    this.#state = state;
    for (const [at, claims] of this.#claims.entries()) survive(() => this.#claim(claims, at));
    if (state.step.name === 'running')
      for (const [at, files] of this.#files.entries()) survive(() => files.follow(state.run.tokens[at]));
    for (const action of actions) this.#perform(action).catch(warnAbout);
  }

  #claim(claims: HeldClaims, at: number): void {
    const state = this.#state;
    const front = at === 0 ? this.#front : undefined;
    const all = [...(front?.claims() ?? []), ...versionClaimsOf(state, at, process.pid)];
    if (front?.log !== undefined) front.log.claims = all;
    const program = { ...programOf(state, at), reencryption: this.#keyCommands?.reportOf(at) };
    claims.set(takesTurns(state) ? [...all, ...toProgramClaims(program)] : all);
  }

  async #perform(action: SupervisorAction): Promise<void> {
    const backend = 'run' in action ? this.#backends.get(action.run) : undefined;
    switch (action.type) {
      case 'ask_agent':
        return this.#dispatch({
          type: 'answered',
          answer: survive(() => this.#askAgent()) ?? NO_AGENT,
          cannotStart: survive(() => this.#validateNextStart()) === undefined,
        });
      case 'start':
        return this.#start(action.run, action.rollbackTo);
      case 'serve':
        return backend && this.#front?.serve(backend);
      case 'drain':
        await this.#front?.drain(this.#limitOf(action.run)).catch(warnAbout);
        return this.#dispatch({ type: 'drained' });
      case 'retire':
      case 'stop':
        if (action.type === 'retire' && backend !== undefined)
          await this.#front?.awaitEnd(backend, this.#limitOf(action.run)).catch(warnAbout);
        if (backend !== undefined) survive(() => this.#front?.disconnect(backend));
        await this.#stop(action.run);
        return this.#dispatch({ type: 'stopped', run: action.run });
      case 'signal':
        return this.#signal(action.run, action.signal);
      case 'log_restart':
        return this.#plan.isQuiet ? undefined : say(`restarted the program with ${this.#describeVersions()}`);
      case 'log_silence':
        return say(describeSilence(this.#backends.get(this.#state.run.id)?.to, this.#ports));
      case 'log_failure':
        return warn(
          action.cause.kind === 'refused' ? 'run_token_refused' : 'run_restart_failed',
          describeStartFailure({ ...action.cause, version: action.version }, this.#front?.log && 'the new token'),
        );
      case 'close':
        await this.#close(action.isOrderly).catch(warnAbout);
        return this.#dispatch({ type: 'closed' });
      case 'exit':
        return this.#exit.resolve(action.exit);
    }
  }

  /** Returns the agent's current answer. Throws `run_processes_unknown` if the claims cannot be read. */
  #askAgent(): Answer {
    const log = this.#front?.log;
    // A pod that is being deleted needs no new version.
    if (log !== undefined)
      return this.#podStop?.isStopping ? NO_AGENT : { ...NO_AGENT, agent: 'cluster', hasTurn: log.mayRestart };
    const claims = attempt(() => this.#plan.secrets.flatMap(({ path }) => readClaims(path)));
    if (claims === undefined) throw new RollcallError('run_processes_unknown');
    return readAgentAnswer(claims, this.#state.settings.id);
  }

  /**
   * Prepares a start with the current versions as a dry run, and throws any error that would otherwise occur only after
   * the old process has stopped.
   */
  #validateNextStart(): true {
    const { files } = this.#state;
    const next = files.flatMap((file) => chooseToken(file) ?? []);
    if (next[0] === undefined || next.length < files.length) return true;
    this.#template?.render({ ...next[0], list: files[0]?.list });
    withVersions(process.env, this.#plan.standIns ?? [], next);
    for (const [at, token] of next.entries()) this.#files[at]?.assertManaged(token);
    return true;
  }

  /** Claims the credentials, waits for the managed files, spawns the process, and waits until it is ready. */
  async #start(run: number, rollbackTo: readonly number[] | undefined): Promise<void> {
    const credentials: HeldCredential[] = [];
    let outdated: string | undefined;
    try {
      for (const at of this.#plan.secrets.keys()) credentials.push(this.#take(at, rollbackTo?.[at]));
      if (this.#files.length > 0) outdated = await this.#awaitFiles(credentials);
    } catch (thrown) {
      for (const { claims } of credentials) claims.close();
      return this.#dispatch({ type: 'aborted', error: describeError(thrown) });
    }
    if (this.#state.run.id !== run || this.#state.step.name !== 'starting' || this.#state.stop !== undefined) {
      for (const { claims } of credentials) claims.close();
      return this.#dispatch({ type: 'exited', run, ending: { status: 0 } });
    }
    const tokens = credentials.map(({ version, token, other }) => ({ version, token, ...(other && { other }) }));
    this.#dispatch({ type: 'started', tokens });
    try {
      if (outdated !== undefined) throw new RollcallError('run_file_outdated', { cause: outdated });
      const [port] = this.#ports;
      const to = port && (port.to ?? (await pickAddress()));
      const command = commandOf(this.#plan, port?.to === undefined ? to : undefined);
      const rendering = credentials[0] && this.#template?.open(credentials[0], command);
      if (rendering !== undefined) this.#renderings.set(run, rendering);
      const invocation = this.#unit.handOver(rendering?.command ?? command);
      this.#program.start(run, invocation, credentials, (ending) => this.#dispatch({ type: 'exited', run, ending }));
      if (to !== undefined && tokens[0] !== undefined)
        this.#backends.set(run, { to, token: tokens[0], isRollback: rollbackTo !== undefined });
    } catch (thrown) {
      warnAbout(thrown);
      for (const { claims } of credentials) claims.close();
      return this.#dispatch({ type: 'exited', run, ending: { status: CANNOT_START } });
    }
    await this.#awaitReady(run);
  }

  /**
   * Waits for the agent to write the versions in `credentials` to the managed files. If a file keeps another version
   * during a switch that can be rolled back, resolves to that file's path, which fails the switch. Any other start uses
   * the file's version instead, by replacing the entry in `credentials`. If that version is no longer accepted, the
   * start keeps the current version, and logs a warning.
   */
  async #awaitFiles(credentials: HeldCredential[]): Promise<string | undefined> {
    const found = await Promise.all(credentials.map(async (one, at) => this.#files[at]?.request(one).catch(warnAbout)));
    for (const [at, file] of found.entries()) {
      if (!file) continue;
      if (this.#state.purpose === 'switch' && hasRollbackVersions(this.#state)) return file.path;
      if (file.holding === undefined) warn('run_file_outdated', file.path);
      else credentials.splice(at, 1, this.#take(at, file.holding))[0]?.claims.close();
      this.#files[at]?.follow(credentials[at]);
    }
    return undefined;
  }

  /**
   * Reads and claims the credential of one secret. If that fails during a restart, it falls back to the tokens that
   * were last read, because the old process may already have stopped. Throws on the first start, if the secret was
   * withdrawn, or if there is no token to fall back to.
   */
  #take(at: number, preferred: number | undefined): HeldCredential {
    const secret = this.#plan.secrets[at] as RunPlan['secrets'][number];
    try {
      return takeCredential(secret, preferred);
    } catch (thrown) {
      const last = chooseToken(this.#state.files[at], preferred);
      if (last === undefined || this.#state.purpose === 'first' || isRollcallError(thrown, 'run_secret_withdrawn'))
        throw thrown;
      warnAbout(thrown);
      return { ...secret, ...last, list: this.#state.files[at]?.list, claims: NO_CLAIMS };
    }
  }

  /** Probes the process through the front, at growing intervals of up to a second, while the run is starting. */
  async #awaitReady(run: number): Promise<void> {
    const front = this.#front;
    const backend = this.#backends.get(run);
    if (front === undefined || backend === undefined) return;
    while (this.#state.run.id === run && this.#state.step.name === 'starting') {
      const { startedAtMs, startTimeoutMs } = this.#state;
      const elapsedMs = this.#clock.monotonic() - startedAtMs;
      const found = await front.probe(backend, startTimeoutMs, elapsedMs >= startTimeoutMs).catch(warnAbout);
      if (found === 'taken') this.#dispatch({ type: 'port_taken', run });
      else if (found === 'unguarded') this.#dispatch({ type: 'aborted', error: { code: 'run_port_unguarded' } });
      else if (found === 'ready' || found === 'worse')
        this.#dispatch({ type: 'ready', run, isWorse: found === 'worse' });
      else await this.#clock.sleep(Math.min(1_000, MIN_PROBE_INTERVAL_MS + elapsedMs / 20));
    }
  }

  async #stop(run: number): Promise<void> {
    const stopping = this.#stops.get(run) ?? this.#stopProgram(run).catch(warnAbout);
    this.#stops.set(run, stopping);
    await stopping;
    this.#stops.delete(run);
    this.#backends.delete(run);
    const rendering = this.#renderings.get(run);
    this.#renderings.delete(run);
    if (rendering !== undefined) closeSync(rendering.fd);
    // Evaluate the process's last `sd_notify` messages while the supervisor still knows about the process.
    this.#relay();
  }

  async #stopProgram(run: number): Promise<void> {
    if (this.#state.stop === undefined) this.#unit.readAgain();
    const { settings } = this.#unit;
    const terminated = async (): Promise<ReadonlySet<number>> => {
      const finals = [...this.#reached].filter(([signal]) => this.#isFinal(signal));
      return new Set((await Promise.all(finals.map(([, pids]) => pids))).flatMap((pids) => [...pids]));
    };
    const timeoutMs = this.#plan.adaptsStopTimeout ? settings?.stopTimeoutMs : undefined;
    await this.#program.stop(run, this.#limitOf(run, timeoutMs), terminated, settings);
  }

  async #close(isOrderly: boolean): Promise<void> {
    const { run, standby, leaving } = this.#state;
    if (this.#plan.restarts) {
      await this.#keyCommands?.close();
      await Promise.all([standby, leaving].flatMap((other) => (other ? this.#stop(other.id) : [])));
      // Stop this run last: as the only run left, it also stops the processes that could not be attributed to a run.
      await this.#stop(run.id);
    }
    this.#relay();
    await this.#front?.close(isOrderly);
  }

  /** Sends the signal to the run's main process, unless systemd or the terminal has already sent it there. */
  async #signal(run: number, signal: Signal): Promise<void> {
    const reached = await this.#reached.get(signal);
    const pid = this.#program.pidOf(run);
    // In a pod with a terminal, these signals still come from the container runtime, and reach only the wrapper.
    const mayBeShared = this.#podStop === undefined && FROM_TERMINAL.includes(signal);
    if (pid === undefined) return;
    const isAlreadySignaled = reached?.has(pid) || (mayBeShared && isInForeground(pid));
    if (!isAlreadySignaled) this.#program.signal(run, signal);
  }

  #limitOf(run: number, usualMs?: number): () => number {
    return () => waitLimitMs(this.#state, run, usualMs);
  }

  #describeVersions(): string {
    const { tokens } = this.#state.run;
    const name = (token?: Token): string =>
      token?.other ? `versions ${token.version} and ${token.other.version}` : `version ${token?.version}`;
    const describe = ({ secret, acceptPath }: RunPlan['secrets'][number], at: number): string =>
      `${acceptPath === undefined ? name(tokens[at]) : 'the new token'} of ${secret}`;
    return this.#plan.secrets.map(describe).join(' and ');
  }
}

function settingsOf(plan: RunPlan): Settings {
  const port = (plan.proxy ?? plan.hold)?.ports[0];
  const handover = port === undefined ? 'closes' : port.to === undefined ? 'overlaps' : 'holds';
  return { ...plan, secrets: plan.secrets.map(({ secret }) => secret), id: randomInt(CLAIM_IDS), handover };
}

/** Returns the command, with `{port}` in its arguments replaced by the port that was picked for this process. */
function commandOf({ command: [file, ...args] }: RunPlan, picked: Address | undefined): RunPlan['command'] {
  return [file, ...args.map((text) => (picked ? text.replaceAll(PORT_PLACEHOLDER, `${picked.port}`) : text))];
}

function describeSilence(to: Address | undefined, ports: readonly Port[]): string {
  const addresses = new Set(ports.map((port) => (port.to ?? to)?.text));
  return `the program does not answer at ${[...addresses].join(' or ')}; check ${ports[0]?.to ? '--to' : PORT_PLACEHOLDER} and --ready-path`;
}
