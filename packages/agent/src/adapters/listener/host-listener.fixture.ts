/** A host with a loopback listener, whose clock, state and log the test controls. */
import type { Clock, Log } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { parseListenAddress } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { durableState, seededRandom } from '../../fleet.fixture.ts';
import { makeAuthority } from '../../hub/tls-hub.fixture.ts';
import { certified } from '../../identities/certificates.fixture.ts';
import { holding } from '../../listener/listener.fixture.ts';
import { decideStart } from '../../startup/start.ts';
import type { AgentState } from '../../state/agent-state.ts';
import { createHostListener, type HostListener, type HostListenerOptions } from './host-listener.ts';

export const authority = makeAuthority();
export const certificate = certified(authority, Date.now());

/** The time that the host reports for the hub's last response. */
export const ANSWERED_AT_MS = Date.UTC(2026, 2, 1, 12);

export interface TestHost {
  readonly listener: HostListener;
  /** Codes of the logged warnings and errors, in order. */
  readonly codes: string[];
  /** Advances the monotonic clock. */
  skip(ms: number): void;
  /** Simulates a suspend of the machine. */
  suspend(ms: number): void;
  /** Adds assignments to the state and then notifies the listener, as the loop does. */
  apply(...revisions: readonly Assignment[]): Promise<void>;
  change(changes: Partial<AgentState>): Promise<void>;
  confirm(masterVersions?: readonly number[], windowMs?: number): Promise<void>;
  port(): number;
  state(): AgentState;
}

export function createTestHost(
  tokens: readonly Assignment[] = [],
  options: Partial<HostListenerOptions> & {
    readonly address?: string;
    readonly masterVersions?: readonly number[];
  } = {},
): TestHost {
  const { address = '127.0.0.1:0', masterVersions, ...rest } = options;
  const system = createSystemClock();
  let aheadMs = 0;
  let suspendedMs = 0;
  const clock: Clock = { ...system, monotonic: () => system.monotonic() + aheadMs };
  const codes: string[] = [];
  const note = (_: string, fields?: { readonly code?: unknown }) => {
    if (typeof fields?.code === 'string') codes.push(fields.code);
  };
  const log: Log = { debug: () => undefined, info: () => undefined, warn: note, error: note };
  const random = seededRandom('host listener');
  const durable = durableState({
    assignments: holding(tokens, masterVersions),
    certificates: new Map([['listener', { current: certificate }]]),
  });
  let state = decideStart(durable, {}, random);
  const listener = createHostListener({ clock, random, log, suspendedMs: () => suspendedMs }, state, {
    version: '0.0.0-test',
    listen: parseListenAddress(address),
    ...rest,
  });
  const change = async (changes: Partial<AgentState>) => {
    state = { ...state, ...changes };
    listener.update(state);
    await listener.settled();
  };
  return {
    listener,
    codes,
    skip: (ms) => {
      aheadMs += ms;
    },
    suspend: (ms) => {
      suspendedMs += ms;
      aheadMs += ms;
    },
    apply: (...revisions) => {
      const assignments = new Map(state.durable.assignments);
      for (const revision of revisions) assignments.set(revision.secret, revision);
      return change({ durable: { ...state.durable, assignments } });
    },
    change,
    confirm: (confirmed = [1], windowMs) =>
      change({
        lastAnswer: { wallMs: ANSWERED_AT_MS, monotonicMs: clock.monotonic(), pin: 'pinned' },
        confirmation: {
          masterVersions: confirmed,
          hubTimeMs: Date.now(),
          monotonicMs: clock.monotonic(),
          ...(windowMs === undefined ? {} : { windowMs }),
        },
      }),
    port: () => Number(listener.status().address?.split(':').at(-1)),
    state: () => state,
  };
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let waitedMs = 0; waitedMs < 10_000; waitedMs += 10) {
    if (await condition()) return;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  throw new Error('timed out waiting for the condition');
}
