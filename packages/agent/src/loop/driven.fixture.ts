/** Drives `tick` in tests without a loop, a network or a disk. */
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import type { JsonValue } from '@rollcall/core/json';
import { encodeToken } from '@rollcall/core/keys';
import type { HeartbeatBody } from '@rollcall/protocol';
import { durableState, heartbeatKey, random, seededRandom } from '../fleet.fixture.ts';
import { decideStart, type Given } from '../startup/start.ts';
import type { AgentEvent, AgentState, Effect, LogAction, Moment } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';
import { tick } from './tick.ts';

export const START_MS: number = Date.parse('2026-03-01T12:00:00Z');

/** An agent to which a test passes one event at a time, with clocks that the test sets. */
export class DrivenAgent {
  state: AgentState;
  effect!: Effect;
  logs: readonly LogAction[] = [];
  /** By default, requests for the time fail at once, so that a test sees only the other requests. */
  skipsTime = true;
  monotonicMs = 1_000_000;
  wallMs: number = START_MS;
  readonly #random = seededRandom('drive');
  readonly #ports: Pick<Moment, 'makeCertificateRequest'>;

  constructor(loaded: DurableState | undefined, given: Given = {}, ports: Pick<Moment, 'makeCertificateRequest'> = {}) {
    this.#ports = ports;
    this.state = decideStart(loaded, given, random);
    this.on({ type: 'started' });
  }

  on(event: AgentEvent): this {
    const now: Moment = {
      wallMs: this.wallMs,
      monotonicMs: this.monotonicMs,
      random: this.#random,
      ...this.#ports,
    };
    const { state, actions } = tick(this.state, now, event);
    this.state = state;
    this.logs = actions.slice(0, -1) as LogAction[];
    this.effect = actions.at(-1) as Effect;
    if (this.skipsTime && this.effect.type === 'post_time') {
      const { logs } = this;
      this.on({ type: 'failed', code: 'hub_unreachable', cause: '' });
      this.logs = [...logs, ...this.logs.slice(1)];
    }
    return this;
  }

  /** The remaining wait. Throws if the agent is not waiting. */
  get waitMs(): number {
    if (this.effect.type !== 'wake_at') throw new Error(`expected a wait, got ${this.effect.type}`);
    return this.effect.monotonicMs - this.monotonicMs;
  }

  pass(ms: number): this {
    this.monotonicMs += ms;
    this.wallMs += ms;
    return this;
  }

  /** Advances the clocks to the end of the wait. */
  wake(): this {
    return this.pass(this.waitMs).on({ type: 'woken' });
  }

  answer(body: unknown, status = 200, headers: Record<string, string> = {}): this {
    return this.on({ type: 'answered', answer: { status, headers, body: utf8(JSON.stringify(body)) } });
  }

  get request() {
    if (!('request' in this.effect)) throw new Error(`expected a request, got ${this.effect.type}`);
    return this.effect.request;
  }

  get heartbeat(): HeartbeatBody {
    if (this.effect.type !== 'post_heartbeat') throw new Error(`expected a heartbeat, got ${this.effect.type}`);
    return JSON.parse(decodeUtf8(this.request.body as Uint8Array) as string) as HeartbeatBody;
  }

  get bearer(): string {
    return this.request.headers['authorization'] as string;
  }
}

export const bearer = (version: number) => `Bearer ${encodeToken('rcb', heartbeatKey(version))}`;

export function heartbeatAnswer(
  changes: { deliveries?: JsonValue[]; statements?: JsonValue[]; nextHeartbeatMs?: number; pin?: string } = {},
) {
  const { deliveries = [], statements = [], nextHeartbeatMs = 10_000, pin = 'pinned' } = changes;
  return { nextHeartbeatMs, pin: { state: pin }, deliveries, statements };
}

/** A restarted agent that is waiting for the response to its first heartbeat. */
export function awaitingHeartbeat(changes: Partial<DurableState> = {}): DrivenAgent {
  return new DrivenAgent(durableState(changes)).wake();
}
