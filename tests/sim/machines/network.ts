/**
 * The simulated network between the agents, the hub and the callers of the agents' listeners. Until the faults stop, it
 * loses, delays, duplicates and reorders messages at the rates in the run's settings (`knobs`), and replays earlier
 * responses. A machine's link can also fail in one or both directions. TLS is modeled only as a check of the hub's
 * identity before a request is sent.
 */

import { decodeUtf8, equalBytes } from '@rollcall/core/bytes';
import type { PeerTrust } from '@rollcall/core/ports';
import type { Coverage } from '../engine/coverage.ts';
import type { Dice } from '../engine/dice.ts';
import type { Scheduler } from '../engine/scheduler.ts';
import type { HubKeyHistory } from '../hub-keys.ts';
import type { Knobs } from '../knobs.ts';
import type { AgentMachine } from './agent-machine.ts';
import type { Outcome, Request } from './exchange.ts';
import type { CallOutcome, ListenerSocket } from './host-sockets.ts';
import { withStaleList } from './stale-revocations.ts';

/** The direction of a message, as seen from the agent's machine. */
export type Way = 'out' | 'in';

export interface NetworkParts {
  readonly scheduler: Scheduler;
  readonly dice: Dice;
  readonly knobs: Knobs;
  readonly coverage: Coverage;
  readonly hubKeys: HubKeyHistory;
  /** Returns whether the run has stopped injecting faults. */
  readonly faultsStopped: () => boolean;
  readonly receive: (request: Request, reply: (outcome: Outcome) => void) => void;
}

/** The identity that the hub presents in a TLS handshake. */
export interface HubIdentity {
  readonly trustDomain: string;
  readonly root: Uint8Array;
  readonly spki: Uint8Array;
}

/** The number of requests that are kept for attackers to replay. */
const RECORDED = 64;
/** The number of responses that are kept for replays, for each machine and path. */
const KEPT_ANSWERS = 24;
/** The probability that an attacker answers a request whose sender does not verify the hub. */
const INTERCEPTED = 0.2;
/** The maximum delay of a late message. */
const LATE_MS = 30_000;

export class Network {
  /** Recent requests, for attackers to replay. */
  readonly recordedRequests: Request[] = [];
  /** Machines whose connections go to a fake hub. */
  readonly impostors = new Set<string>();
  /** The last answers to each machine, by path. */
  readonly #answers = new Map<string, readonly Outcome[]>();
  readonly #cut = new Set<string>();
  readonly #parts: NetworkParts;

  constructor(parts: NetworkParts) {
    this.#parts = parts;
  }

  /** Drops all further messages of this machine in one direction, until `reconnect` is called. */
  cut(machine: string, way: Way): void {
    this.#cut.add(`${machine} ${way}`);
  }

  /** Repairs the link of this machine in both directions, or the links of all machines if none is given. */
  reconnect(machine?: string): void {
    for (const key of [...this.#cut]) if (machine === undefined || key.startsWith(`${machine} `)) this.#cut.delete(key);
  }

  /**
   * Sends a request to the hub. Calls `done` for each outcome that arrives: never if a message is lost, and possibly
   * twice if the request is duplicated.
   *
   * Like the real transport, it verifies the peer before it sends anything. If `judge`, the sender's rule for trusting
   * a peer, rejects the hub's identity or a fake hub, the outcome is `hub_untrusted`.
   */
  send(request: Request, judge: PeerTrust, identity: HubIdentity, done: (outcome: Outcome) => void): void {
    const { dice, knobs, coverage, hubKeys, faultsStopped } = this.#parts;
    // Anyone on the path can answer a request whose peer is not verified.
    if (
      judge.kind === 'anyone' &&
      (this.impostors.has(request.from) || (!faultsStopped() && dice.chance(INTERCEPTED)))
    ) {
      this.#arrive('answer', request.from, 'in', () => done(hubKeys.forgeAnswer()));
      return;
    }
    const isTrue =
      !this.impostors.has(request.from) && isTrusted(judge, { ...identity, spki: hubKeys.spki ?? identity.spki });
    if (!isTrue) {
      coverage.note('a fake hub was rejected');
      this.#arrive('refusal of the peer', request.from, 'in', () => done({ kind: 'failed', code: 'hub_untrusted' }));
      return;
    }
    this.#record(this.recordedRequests, request);
    const copies = !this.#parts.faultsStopped() && dice.chance(knobs.doubled) ? 2 : 1;
    if (copies === 2) coverage.note('a request was duplicated');
    for (let copy = 0; copy < copies; copy += 1) {
      this.#arrive('request', request.from, 'out', () => {
        this.#parts.receive(request, (outcome) => {
          // Lose half of the responses to key proofs. Such requests are rare, and a lost response is their hardest
          // case.
          if (request.path === '/v1/key-proof' && !this.#parts.faultsStopped() && dice.chance(0.5)) return;
          const arriving = this.#answerBefore(request, outcome);
          this.#arrive('answer', request.from, 'in', () => done(arriving));
        });
      });
    }
  }

  /**
   * Returns the function with which the hub asks this machine for an immediate heartbeat, or `undefined` in a run
   * without wake-ups. Wake-ups can be lost, repeated or forged. TLS rules out the last two, but the product must not
   * rely on that.
   */
  wakeupsFor(machine: AgentMachine): Request['wake'] {
    const { scheduler, dice, knobs, coverage, faultsStopped } = this.#parts;
    const { wakeups } = knobs;
    if (wakeups === undefined) return undefined;
    const happens = (fault: keyof typeof wakeups): boolean => {
      const isHit = !faultsStopped() && dice.chance(wakeups[fault]);
      if (isHit) coverage.note(`a wake-up was ${fault}`);
      return isHit;
    };
    const wakeLater = () =>
      scheduler.after(dice.below(knobs.heartbeatMs), `wake-up ${machine.name}`, () => machine.wake());
    if (happens('forged')) wakeLater();
    return () => {
      if (happens('lost')) return;
      this.#arrive('wake-up', machine.name, 'in', () => machine.wake());
      if (happens('repeated')) wakeLater();
    };
  }

  /**
   * Sends a call to the listener of a host, where `ask` handles it. `done` receives the result, or `undefined` if the
   * listener is closed, and is not called if a message is lost. These calls are never duplicated or replayed.
   */
  call(machine: AgentMachine, ask: (place: ListenerSocket) => CallOutcome, done: (outcome: CallOutcome) => void): void {
    const answer = (outcome: CallOutcome) => this.#arrive('answer', machine.name, 'out', () => done(outcome));
    this.#arrive('request', machine.name, 'in', () => {
      if (!machine.receive((place) => answer(ask(place)))) answer(undefined);
    });
  }

  /**
   * Records the response, and returns the response to deliver. As a fault, that can be an earlier response to the same
   * machine and path, or this response with an outdated revocation list.
   */
  #answerBefore(request: Request, outcome: Outcome): Outcome {
    const key = `${request.from} ${request.path}`;
    const earlier = this.#answers.get(key) ?? [];
    this.#answers.set(key, [...earlier.slice(1 - KEPT_ANSWERS), outcome]);
    const { dice, knobs, coverage, faultsStopped } = this.#parts;
    if (faultsStopped() || earlier.length === 0) return outcome;
    if (!dice.chance(knobs.doubled)) return withStaleList(outcome, earlier, dice);
    coverage.note('an earlier answer was replayed');
    // Prefer responses with a delivery, because replaying the others tests little.
    const delivering = earlier.filter(hasDelivery);
    return dice.pick(delivering.length > 0 && dice.chance(0.5) ? delivering : earlier);
  }

  /** Calls `act` after the message's random latency, unless the link is cut or the message is lost. */
  #arrive(
    what: 'request' | 'wake-up' | 'answer' | 'refusal of the peer',
    machine: string,
    way: Way,
    act: () => void,
  ): void {
    const { scheduler, dice, knobs, coverage, faultsStopped } = this.#parts;
    if (this.#cut.has(`${machine} ${way}`)) {
      coverage.note(`a broken link dropped ${articled(what)}`);
      return;
    }
    if (!faultsStopped() && dice.chance(knobs.lost)) {
      coverage.note(`${articled(what)} was lost`);
      return;
    }
    const isLate = !faultsStopped() && dice.chance(knobs.late);
    if (isLate) coverage.note(`${articled(what)} was late`);
    const delayMs = isLate ? dice.below(LATE_MS) : dice.below(knobs.latencyMs + 1);
    scheduler.after(delayMs, `${what} ${machine}`, act);
  }

  #record<T>(list: T[], item: T): void {
    list.push(item);
    if (list.length > RECORDED) list.shift();
  }
}

/** Whether the response contains a delivery (an encrypted assignment) or a revocation list. */
function hasDelivery(outcome: Outcome): boolean {
  return outcome.kind === 'answered' && /"deliveries":\[{|"revocations":/.test(decodeUtf8(outcome.answer.body) ?? '');
}

function isTrusted(judge: PeerTrust, identity: HubIdentity): boolean {
  if (judge.kind === 'anyone') return true;
  if (judge.kind === 'spki') return judge.spki.some((known) => equalBytes(known, identity.spki));
  if (!judge.knownSpki.some((known) => equalBytes(known, identity.spki))) return false;
  return judge.trustDomain === identity.trustDomain && judge.roots.some((root) => equalBytes(root, identity.root));
}

function articled(what: string): string {
  return `${what.startsWith('a') ? 'an' : 'a'} ${what}`;
}
