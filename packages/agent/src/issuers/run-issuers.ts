/** Runs each issuer beside the agent's loop, so that a hanging one delays no heartbeat and no other issuer. */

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
  update(state: AgentState): void;
  /** An issuer whose settings are the same is not disturbed. */
  configure(configs: readonly IssuerConfig[]): void;
  readonly reports: ReportsPort;
  readonly stopped: Promise<unknown>;
  /** For `rollcall doctor`. */
  readonly checks: readonly { readonly secret: string; readonly run: () => Promise<readonly IssuerCheck[]> }[];
}

interface Slot {
  config: IssuerConfig;
  readonly wakeup: ReturnType<typeof createWakeup>;
  /** An issuer runs one operation at a time. */
  readonly inTurn: InTurn;
  opened?: OrderPorts | undefined;
  problem?: string | undefined;
  nonce: string;
  held?: (KeyedOrder & { readonly reached: Reached }) | undefined;
  unsent?: { readonly outcome: Outcome; readonly atMs: number; sealed?: string } | undefined;
}

const SHORTEST_PAUSE_MS = 500;
/** Leaves room for the rest of the heartbeat. Further reports go with the next one. */
const REPORT_CHARACTERS = 16_384;

export function runIssuers(ports: IssuerPorts, configs: readonly IssuerConfig[], signal: AbortSignal): Issuers {
  const { clock, random, log } = ports;
  const newNonce = () => encodeBase64url(random(16));
  /** A removed issuer stays here, idle, so that two loops never share its journal if it returns. */
  const known = new Map<string, Slot>();
  const loops: Promise<void>[] = [];
  let slots: readonly Slot[] = [];
  const heartbeat = createWakeup();
  let last: AgentState | undefined;
  // An early heartbeat must not cut short the backoff after a failure.
  const hurry = () => last?.failures === 0 && heartbeat.notify();

  const receive = (slot: Slot, { durable }: AgentState, answers: unknown): void => {
    const { secret } = slot.config;
    const answer: JsonObject | undefined = Array.isArray(answers)
      ? answers.find((one) => one?.secret === secret)
      : undefined;
    if (answer !== undefined && answer['order'] === undefined) return;
    slot.held = undefined;
    slot.unsent = undefined;
    if (answer === undefined) return;
    try {
      const binding = { host: durable.host, secret, nonce: slot.nonce };
      slot.held = { ...openOrder(decode.anyObject(answer['order'], 'order'), binding, durable), reached: new Map() };
      slot.nonce = newNonce();
      slot.wakeup.notify();
    } catch (error) {
      log.warn('the agent rejected the hub’s instruction for an issuer; run `rollcall agent status`', {
        secret,
        cause: causeOf(error),
      });
    }
  };

  const slotFor = (config: IssuerConfig): Slot => {
    const slot = known.get(config.secret) ?? {
      config,
      wakeup: createWakeup(),
      inTurn: takeTurns(1),
      nonce: newNonce(),
    };
    slot.config = config;
    if (!known.has(config.secret)) loops.push(work(ports, slot, hurry, signal));
    known.set(config.secret, slot);
    return slot;
  };
  const configure = (next: readonly IssuerConfig[]): void => {
    for (const slot of slots) if (!next.some((config) => isDeepStrictEqual(config, slot.config))) reset(slot);
    slots = next.map(slotFor);
  };
  configure(configs);

  return {
    configure,
    get stopped() {
      return Promise.all(loops);
    },
    get checks() {
      return slots.map((slot) => ({ secret: slot.config.secret, run: () => slot.inTurn(() => check(slot)) }));
    },
    update(state) {
      const isNew = state.lastAnswer?.issuers !== last?.lastAnswer?.issuers;
      last = state;
      if (isNew) for (const slot of slots) receive(slot, state, state.lastAnswer?.issuers);
    },
    reports: {
      take() {
        heartbeat.wake();
        let room = REPORT_CHARACTERS;
        const issuers = slots.map(({ config: { secret }, nonce, held, unsent }) => {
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
        for (const slot of slots)
          if (issuers.some(({ report }) => report !== undefined && report === slot.unsent?.sealed))
            slot.unsent = undefined;
        if (slots.some(({ unsent }) => unsent !== undefined)) hurry();
      },
      news: heartbeat.wait,
    },
  };
}

/** As after a restart of the agent, the hub sends its order again. A step that is running ends first. */
function reset(slot: Slot): void {
  slot.held = undefined;
  slot.unsent = undefined;
  void slot.inTurn(async () => {
    const { opened } = slot;
    slot.opened = undefined;
    await opened?.issuer.close?.().catch(() => undefined);
  });
}

function check({ opened, held, problem }: Slot): Promise<IssuerCheck[]> {
  return checkIssuer(opened && held && { ...opened, order: held.order, reached: held.reached }, held && problem);
}

async function work(ports: IssuerPorts, slot: Slot, hurry: () => void, signal: AbortSignal): Promise<void> {
  const { clock, log } = ports;
  const { secret } = slot.config;
  let before: { readonly held: Slot['held']; readonly news: string } | undefined;
  while (!signal.aborted) {
    const { held } = slot;
    if (held !== undefined) {
      let outcome: Outcome | undefined;
      try {
        outcome = await slot.inTurn(async () => {
          // A newer order may have arrived during a check.
          if (slot.held !== held) return undefined;
          slot.opened ??= await openIssuer(ports, slot.config);
          return followOrder(slot.opened, held.order, held.reached);
        });
      } catch (error) {
        const problem = `the agent cannot use the file issuer-${secret} in its state directory: ${causeOf(error)}`;
        outcome = { kind: 'unknown', accepts: [], refuses: [], problem };
      }
      if (outcome === undefined) continue;
      slot.problem = outcome.problem;
      if (slot.held === held) slot.unsent = { outcome, atMs: clock.monotonic() };
      const { accepts, refuses, problem, obstacle, unknown } = outcome;
      const news = JSON.stringify([accepts, refuses, problem, obstacle, unknown]);
      if (!signal.aborted && (before?.held !== held || before.news !== news)) {
        if (problem === undefined)
          log.info('the issuer has reached the desired state', {
            of: secret,
            accepts: accepts.join(),
            refuses: refuses.join(),
          });
        else log.error('the issuer failed and will retry; fix the reported cause', { of: secret, cause: problem });
        hurry();
      }
      before = { held, news };
    }
    await clock.sleep(
      Math.max(SHORTEST_PAUSE_MS, held?.order.everyMs ?? 60_000),
      AbortSignal.any([signal, slot.wakeup.wait()]),
    );
    slot.wakeup.wake();
  }
  await slot.opened?.issuer.close?.();
}

async function openIssuer(
  { clock, random, place, takeLock, open }: IssuerPorts,
  config: IssuerConfig,
): Promise<OrderPorts> {
  const file = openJournalFile(place, takeLock, `issuer-${config.secret}`);
  const journal = ((await file.read()) as unknown as Journal | undefined) ?? newJournal(random);
  const save = (): Promise<void> => file.save(journal);
  // An issuer tests its servers side by side.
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
