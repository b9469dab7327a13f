/**
 * Runs the agent's issuers, and connects them to its heartbeats. An issuer creates and disables the credentials of one
 * secret, such as a database login. Each issuer has its own loop, so that one that hangs delays neither heartbeats nor
 * other issuers.
 *
 * Each heartbeat offers a nonce for each issuer. The hub responds with an encrypted "order" (the desired state) that is
 * bound to this nonce. The issuer's loop applies it repeatedly with `followOrder`, and a later heartbeat carries the
 * encrypted result back.
 */

import { isDeepStrictEqual } from 'node:util';
import { encodeBase64url } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import { type KeyedOrder, openOrder, orderIdOf, sealReport } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { IssuerConfig } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { openJournalFile } from '../state/journal-file.ts';
import type { StateDirectory } from '../state/load.ts';
import { type InTurn, takeTurns } from '../stores/take-turns.ts';
import { checkIssuer, type IssuerCheck } from './check-issuer.ts';
import { followOrder, type OrderPorts, type Outcome, type Reached } from './follow-order.ts';
import type { Issuer, OwnRefusals, ServerFiles } from './issuer.ts';
import { type Journal, newJournal } from './journal.ts';

export interface IssuerPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly place: StateDirectory;
  readonly takeLock: () => Promise<void>;
  readonly open: (config: IssuerConfig, mark: string, ownRefusals: OwnRefusals, files: ServerFiles) => Promise<Issuer>;
}

export interface Issuers {
  /** Passes the desired states in the hub's latest response to the issuers, if that response is new. */
  update(state: AgentState): void;
  /** Replaces the set of issuers. An issuer whose settings are unchanged continues without interruption. */
  configure(configs: readonly IssuerConfig[]): void;
  readonly reports: ReportsPort;
  /** Resolves when all loops have exited after the abort signal. */
  readonly stopped: Promise<unknown>;
  /** For `rollcall doctor`. */
  readonly checks: readonly { readonly secret: string; readonly run: () => Promise<readonly IssuerCheck[]> }[];
}

/** The in-memory state of one issuer. */
interface IssuerRunner {
  config: IssuerConfig;
  readonly wakeup: ReturnType<typeof createWakeup>;
  /** Queues operations, so that the issuer runs one at a time. */
  readonly inTurn: InTurn;
  opened?: OrderPorts | undefined;
  problem?: string | undefined;
  /** The nonce to which the hub must bind its next desired state. It is replaced after use, which prevents replays. */
  nonce: string;
  /** The current desired state, and the versions that have reached their goal in it. */
  held?: (KeyedOrder & { readonly reached: Reached }) | undefined;
  /** The latest result that the hub has not received yet, and the monotonic time at which it was produced. */
  unsent?: { readonly outcome: Outcome; readonly atMs: number; sealed?: string } | undefined;
}

const SHORTEST_PAUSE_MS = 500;
/** Once a heartbeat's reports reach this size, further reports wait for the next one, to leave room for other data. */
const REPORT_CHARACTERS = 16_384;

/**
 * Starts a loop for each issuer in `configs`. The loops run until `signal` aborts, and idle without a desired state.
 */
export function runIssuers(ports: IssuerPorts, configs: readonly IssuerConfig[], signal: AbortSignal): Issuers {
  const { clock, random, log } = ports;
  const newNonce = () => encodeBase64url(random(16));
  /** A removed issuer stays here, idle, so that two loops never share its journal if it returns. */
  const known = new Map<string, IssuerRunner>();
  const loops: Promise<void>[] = [];
  let runners: readonly IssuerRunner[] = [];
  const heartbeat = createWakeup();
  let last: AgentState | undefined;
  // An early heartbeat must not cut short the backoff after a failure.
  const requestHeartbeat = () => last?.failures === 0 && heartbeat.notify();

  const receive = (runner: IssuerRunner, { durable }: AgentState, answers: unknown): void => {
    const { secret } = runner.config;
    const answer: JsonObject | undefined = Array.isArray(answers)
      ? answers.find((one) => one?.secret === secret)
      : undefined;
    // An entry without `order` leaves the current desired state in force. A missing entry withdraws it.
    if (answer !== undefined && answer['order'] === undefined) return;
    runner.held = undefined;
    runner.unsent = undefined;
    if (answer === undefined) return;
    try {
      const binding = { host: durable.host, secret, nonce: runner.nonce };
      runner.held = { ...openOrder(decode.anyObject(answer['order'], 'order'), binding, durable), reached: new Map() };
      runner.nonce = newNonce();
      runner.wakeup.notify();
    } catch (error) {
      log.warn('the agent rejected the hub’s instruction for an issuer; run `rollcall agent status`', {
        secret,
        cause: causeOf(error),
      });
    }
  };

  const runnerFor = (config: IssuerConfig): IssuerRunner => {
    const runner = known.get(config.secret) ?? {
      config,
      wakeup: createWakeup(),
      inTurn: takeTurns(1),
      nonce: newNonce(),
    };
    runner.config = config;
    if (!known.has(config.secret)) loops.push(runLoop(ports, runner, requestHeartbeat, signal));
    known.set(config.secret, runner);
    return runner;
  };
  const configure = (next: readonly IssuerConfig[]): void => {
    for (const runner of runners) if (!next.some((config) => isDeepStrictEqual(config, runner.config))) reset(runner);
    runners = next.map(runnerFor);
  };
  configure(configs);

  return {
    configure,
    get stopped() {
      return Promise.all(loops);
    },
    get checks() {
      return runners.map((runner) => ({ secret: runner.config.secret, run: () => runner.inTurn(() => check(runner)) }));
    },
    update(state) {
      const isNew = state.lastAnswer?.issuers !== last?.lastAnswer?.issuers;
      last = state;
      if (isNew) for (const runner of runners) receive(runner, state, state.lastAnswer?.issuers);
    },
    reports: {
      take() {
        heartbeat.wake();
        let room = REPORT_CHARACTERS;
        const issuers = runners.map(({ config: { secret }, nonce, held, unsent }) => {
          const offer = { secret, nonce, canForget: true, ...(held && { order: orderIdOf(held) }) };
          if (held === undefined || unsent === undefined || room <= 0) return offer;
          const ageMs = Math.ceil(clock.monotonic() - unsent.atMs);
          unsent.sealed = sealReport({ ...unsent.outcome, ageMs }, held.replyKey, random);
          room -= unsent.sealed.length;
          return { ...offer, report: unsent.sealed };
        });
        return { issuers };
      },
      taken({ issuers = [] }) {
        for (const runner of runners)
          if (issuers.some(({ report }) => report !== undefined && report === runner.unsent?.sealed))
            runner.unsent = undefined;
        if (runners.some(({ unsent }) => unsent !== undefined)) requestHeartbeat();
      },
      news: heartbeat.wait,
    },
  };
}

/**
 * Discards the desired state, and closes the issuer once its running operation has finished. The hub then sends the
 * desired state again, as it does after a restart of the agent.
 */
function reset(runner: IssuerRunner): void {
  runner.held = undefined;
  runner.unsent = undefined;
  void runner.inTurn(async () => {
    const { opened } = runner;
    runner.opened = undefined;
    await opened?.issuer.close?.().catch(() => undefined);
  });
}

function check({ opened, held, problem }: IssuerRunner): Promise<IssuerCheck[]> {
  return checkIssuer(opened && held && { ...opened, order: held.order, reached: held.reached }, held && problem);
}

/**
 * Applies the desired state at the interval that the hub specifies, and at once when a new one arrives. If the desired
 * state or the result has changed, logs the result and requests an early heartbeat.
 */
async function runLoop(
  ports: IssuerPorts,
  runner: IssuerRunner,
  requestHeartbeat: () => void,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log } = ports;
  const { secret } = runner.config;
  let before: { readonly held: IssuerRunner['held']; readonly news: string } | undefined;
  while (!signal.aborted) {
    const { held } = runner;
    if (held !== undefined) {
      let outcome: Outcome | undefined;
      try {
        outcome = await runner.inTurn(async () => {
          // A newer desired state may have arrived while this operation was queued behind a `doctor` check.
          if (runner.held !== held) return undefined;
          runner.opened ??= await openIssuer(ports, runner.config);
          return followOrder(runner.opened, held.order, held.reached);
        });
      } catch (error) {
        const problem = `the agent cannot use the file issuer-${secret} in its state directory: ${causeOf(error)}`;
        outcome = { kind: 'unknown', accepts: [], refuses: [], problem };
      }
      if (outcome === undefined) continue;
      runner.problem = outcome.problem;
      if (runner.held === held) runner.unsent = { outcome, atMs: clock.monotonic() };
      const { accepts, refuses, problem, obstacle, unknown } = outcome;
      const news = JSON.stringify([accepts, refuses, problem, obstacle, unknown]);
      const hasChanged = before?.held !== held || before.news !== news;
      if (!signal.aborted && hasChanged) {
        if (problem === undefined)
          log.info('the issuer has reached the desired state', {
            of: secret,
            accepts: accepts.join(),
            refuses: refuses.join(),
          });
        else log.error('the issuer failed and will retry; fix the reported cause', { of: secret, cause: problem });
        requestHeartbeat();
      }
      before = { held, news };
    }
    await clock.sleep(
      Math.max(SHORTEST_PAUSE_MS, held?.order.everyMs ?? 60_000),
      AbortSignal.any([signal, runner.wakeup.wait()]),
    );
    runner.wakeup.wake();
  }
  await runner.opened?.issuer.close?.();
}

/** Reads the issuer's journal (its state file), or starts a new one, and opens the issuer. */
async function openIssuer(
  { clock, random, place, takeLock, open }: IssuerPorts,
  config: IssuerConfig,
): Promise<OrderPorts> {
  const file = openJournalFile(place, takeLock, `issuer-${config.secret}`);
  const journal = ((await file.read()) as unknown as Journal | undefined) ?? newJournal(random);
  const save = (): Promise<void> => file.save(journal);
  // An issuer tests its servers concurrently, so its writes to the journal must be queued.
  const inTurn = takeTurns(1);
  const ownRefusals: OwnRefusals = {
    at(server) {
      journal.ownRefusals ??= {};
      journal.ownRefusals[server] ??= [];
      return journal.ownRefusals[server];
    },
    save: () => inTurn(save).catch(() => undefined),
  };
  journal.serverFiles ??= {};
  const issuer = await open(config, journal.mark, ownRefusals, journal.serverFiles);
  return { issuer, journal, save, clock, random, alternates: config.alternates };
}
