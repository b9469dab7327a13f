/**
 * Tests whether the server behind one port of a token-checking front (proxy) still speaks plain HTTP. If the server
 * turns on TLS or changes its protocol, the front can no longer forward its requests, and must report a mismatch. A
 * test runs when something suggests such a change, and repeats while the mismatch lasts. `protocol-mismatch.ts`
 * contains the rules for when to test and how to interpret the results.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Presentation } from '../../places/place.ts';
import type { Address } from '../../plan.ts';
import {
  evaluateAnswers,
  isTestDue,
  type Mismatch,
  RECENT_TRAFFIC_MS,
  type ServerAnswers,
} from '../../proxy/protocol-mismatch.ts';
import { warnAbout } from '../system/log.ts';
import { tryHandshake } from '../system/try-handshake.ts';
import { isListening } from './backend.ts';
import { examine } from './examine.ts';
import { askHttp1 } from './http/ask.ts';

export interface WatchedServer {
  readonly readyPath: string;
  /** The front has its own certificate. */
  readonly terminatesTls: boolean;
  /** Returns the readiness request that the server last answered, or `undefined` if it has never been ready. */
  readonly lastReady: () => { readonly to: Address; readonly ways: readonly Presentation[] } | undefined;
}

const ANSWER_MS = 5_000;
const CONFIRM_MS = 1_000;

/** Schedules and runs the protocol tests for one port. */
export class ProtocolWatch {
  readonly #server: WatchedServer;
  readonly #now: () => number;
  #finding: { readonly mismatch: Mismatch; readonly at: Address } | undefined;
  #suspected: Address | undefined;
  #lastUnparsedMs = Number.NEGATIVE_INFINITY;
  #lastTestMs = Number.NEGATIVE_INFINITY;
  #latestTest = 0;
  #runningTests = 0;

  constructor(server: WatchedServer, now: () => number = () => performance.now()) {
    this.#server = server;
    this.#now = now;
  }

  /** The mismatch that the last test found, or `undefined` if there is none. */
  get mismatch(): Mismatch | undefined {
    return this.#finding?.mismatch;
  }

  /** Records that a caller of this address has sent something other than HTTP, and schedules a test. */
  recordUnparsed(to: Address): void {
    this.#lastUnparsedMs = this.#now();
    this.suspect(to);
  }

  /** Schedules a test of the server at this address. */
  suspect(to: Address): void {
    this.#suspected = to;
  }

  /** Runs a test if one is due. Call this several times a second. Never rejects. */
  async testIfDue(): Promise<void> {
    const to = this.#finding?.at ?? this.#suspected;
    const schedule = {
      lastTestMs: this.#lastTestMs,
      isSuspected: this.#suspected !== undefined,
      hasMismatch: this.#finding !== undefined,
    };
    if (to !== undefined && this.#runningTests === 0 && isTestDue(schedule, this.#now())) await this.test(to);
  }

  /** Tests the server at this address now, and updates `mismatch` unless a later test has begun. Never rejects. */
  async test(to: Address): Promise<void> {
    const id = ++this.#latestTest;
    this.#lastTestMs = this.#now();
    if (this.#suspected?.text === to.text) this.#suspected = undefined;
    this.#runningTests += 1;
    const answers = await this.#askServer(to).catch(warnAbout);
    this.#runningTests -= 1;
    if (answers === undefined || id !== this.#latestTest) return;
    // A front that does not terminate TLS cannot parse a TLS handshake, and so rejects callers that use TLS. Recent
    // unparsable traffic suggests that there are such callers. A server that accepts both TLS and plain HTTP then
    // counts as a mismatch too.
    const mayRejectTlsCallers = !this.#server.terminatesTls && this.#now() - this.#lastUnparsedMs < RECENT_TRAFFIC_MS;
    const mismatch = evaluateAnswers(answers, { previous: this.mismatch, mayRejectTlsCallers });
    this.#finding = mismatch && { mismatch, at: to };
  }

  /** Tries a TLS handshake and then an HTTP request, and resolves to both results. */
  async #askServer(to: Address): Promise<ServerAnswers> {
    const handshake = await tryHandshake(to);
    const question = { path: this.#server.readyPath, timeoutMs: ANSWER_MS };
    // Never send the token in plain text to a TLS port.
    if (handshake === 'tls') return { handshake, http: await classify(to, () => askHttp1({ ...question, to })) };
    // Some servers close the connection of a caller without the token, so only the readiness request proves a change.
    const askAsBefore = async (): Promise<ServerAnswers['http']> => {
      const ready = this.#server.lastReady();
      // A server that was never ready has no request to repeat. `timeout` stands for an inconclusive result here: as
      // for a slow server, it proves no mismatch.
      if (ready === undefined) return (await isListening(to)) ? 'timeout' : 'not_listening';
      return classify(ready.to, async () => (await examine({ ...question, to: ready.to }, ready.ways))?.status);
    };
    const first = await askAsBefore();
    // Confirm a closed connection with a second request, because a server that is just stopping closes them too.
    return { handshake, http: first === 'closed' ? await sleep(CONFIRM_MS).then(askAsBefore) : first };
  }
}

/** Resolves to the HTTP status that `ask` receives, or to the reason why it receives none. */
async function classify(to: Address, ask: () => Promise<number | undefined>): Promise<ServerAnswers['http']> {
  const startMs = performance.now();
  const status = await ask();
  if (status !== undefined) return status;
  // A timer can fire a little early.
  const hasTimedOut = performance.now() - startMs >= 0.9 * ANSWER_MS;
  if (!(await isListening(to))) return 'not_listening';
  return hasTimedOut ? 'timeout' : 'closed';
}
