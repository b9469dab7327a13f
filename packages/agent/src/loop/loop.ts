/**
 * The agent's main loop, which runs for as long as the agent does. The pure function `tick` decides on one effect at a
 * time: wait, write the state to disk, or send a request to the hub. This file performs the effect, and passes its
 * result back to `tick` as the next event.
 */
import { isRollcallError } from '@rollcall/core/errors';
import type { Clock, Log, Random, Transport } from '@rollcall/core/ports';
import type { ScanReport } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import type {
  AgentEvent,
  AgentState,
  Effect,
  HeartbeatReports,
  LogAction,
  MakeCertificateRequest,
  Moment,
} from '../state/agent-state.ts';
import { type DurableState, encodeDurableState } from '../state/durable-state.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { Persist } from '../state/persist.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { HubWakeups } from './hub-wakeups.ts';
import { paceAfter, pausedUntilMs, unpaced } from './pace-heartbeats.ts';
import { tick } from './tick.ts';

export interface LoopPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly transport: Transport;
  readonly log: Log;
  readonly persist: Persist;
  /** Whether a state file was deleted since the last call. The agent then writes its state after the next heartbeat. */
  readonly hasLostState?: () => boolean;
  /** Without it, the agent requests no certificates. */
  readonly makeCertificateRequest?: MakeCertificateRequest;
  readonly reports?: ReportsPort;
  /** Resolves when `reports` and `tokenFiles` are ready to be read. */
  readonly prepareReports?: () => Promise<void>;
  /**
   * Wake-ups are messages in which the hub asks for an immediate heartbeat. Without this port, the agent requests none.
   */
  readonly wakeups?: HubWakeups | undefined;
  /** The current state of the token files for other programs. */
  readonly tokenFiles?: () => readonly TokenFileState[];
  /** The latest scan of this host for token copies. */
  readonly scan?: () => ScanReport | undefined;
}

/** A timer can fire slightly early. A wait counts as interrupted only if it finishes more than this before its time. */
const TIMER_SLACK_MS = 100;

/**
 * Runs the agent from `initial` until `signal` aborts, and calls `onState` with each new state. On abort, it finishes a
 * write in progress, but does not wait for the hub. Failed requests and writes are passed to `tick` and not thrown,
 * except for `state_locked`, which means that another agent has locked the state directory.
 */
export async function runLoop(
  ports: LoopPorts,
  initial: AgentState,
  options: { readonly signal: AbortSignal; readonly onState?: (state: AgentState) => void },
): Promise<void> {
  const { signal, onState } = options;
  let state = initial;
  let event: AgentEvent = { type: 'started' };
  let pace = unpaced;
  while (!signal.aborted) {
    if (event.type !== 'persisted' && ports.hasLostState?.() === true) {
      ports.log.warn('a state file was deleted, so the agent writes it again; check your cleanup jobs');
      state = { ...state, checksDisk: true };
    }
    if (ports.prepareReports !== undefined) await ports.prepareReports();
    const now = captureMoment(ports);
    const ticked = tick(state, now, event);
    state = ticked.state;
    onState?.(state);
    const logs = ticked.actions.slice(0, -1) as readonly LogAction[];
    for (const { level, message, fields } of logs) ports.log[level](message, fields);
    const effect = ticked.actions.at(-1) as Effect;
    const pauseMs = effect.type === 'wake_at' ? pausedUntilMs(pace, effect.monotonicMs) - now.monotonicMs : 0;
    if (pauseMs > 0) await ports.clock.sleep(pauseMs, signal);
    event = await perform(ports, state, effect, signal);
    if (effect.type === 'post_heartbeat') pace = paceAfter(pace, effect.request.body?.length ?? 0, now.monotonicMs);
    if (effect.type === 'post_heartbeat' && event.type === 'answered' && event.answer.status === 200) {
      if (now.reports !== undefined && state.omitsDetails !== true) ports.reports?.taken(now.reports);
    }
  }
}

/** Collects the inputs of one call of `tick`: the time, randomness, and what the next heartbeat reports. */
function captureMoment({ clock, random, reports, tokenFiles, scan, makeCertificateRequest }: LoopPorts): Moment {
  let states: readonly TokenFileState[] | undefined;
  return {
    wallMs: clock.now(),
    monotonicMs: clock.monotonic(),
    random,
    ...(reports === undefined ? {} : { reports: reports.take() }),
    // Read the token files lazily, because most responses are handled without them.
    get tokenFiles() {
      states ??= tokenFiles?.() ?? [];
      return states;
    },
    ...(scan === undefined ? {} : { scan: scan() }),
    ...(makeCertificateRequest === undefined ? {} : { makeCertificateRequest }),
  };
}

/** Performs one effect, and returns the event that describes its result. */
async function perform(ports: LoopPorts, state: AgentState, effect: Effect, signal: AbortSignal): Promise<AgentEvent> {
  switch (effect.type) {
    case 'wake_at':
      await wait(ports, state, effect.monotonicMs, signal);
      return { type: 'woken', isEarly: effect.monotonicMs - ports.clock.monotonic() > TIMER_SLACK_MS };
    case 'persist':
      return persist(ports, effect.next);
    case 'post_heartbeat':
      return request(ports, { ...effect, request: ports.wakeups?.subscribe(effect.request) ?? effect.request }, signal);
    case 'post_time':
    case 'post_join':
    case 'fetch_trust_bundle':
    case 'post_challenge':
    case 'post_key_proof':
    case 'post_certificate':
      return request(ports, effect, signal);
  }
}

/**
 * Waits until the monotonic time `untilMs`. Returns early on `stop`, on a wake-up, or when there is something new to
 * report.
 */
function wait(
  { clock, reports, wakeups }: LoopPorts,
  state: AgentState,
  untilMs: number,
  stop: AbortSignal,
): Promise<void> {
  // At startup, every token file has something new to report. That must not cut short the random delay that spreads out
  // the first heartbeats of the fleet.
  const isStarting = state.lastRoute === undefined;
  const signal = reports === undefined || isStarting ? stop : AbortSignal.any([stop, reports.news()]);
  return wakeups?.wait(state, untilMs, signal) ?? clock.sleep(Math.max(0, untilMs - clock.monotonic()), signal);
}

async function persist({ persist: write, log }: LoopPorts, next: DurableState): Promise<AgentEvent> {
  try {
    await write(encodeDurableState(next));
    return { type: 'persisted' };
  } catch (error) {
    // Another agent locked the directory while the disk was unwritable, so this agent must exit.
    if (isRollcallError(error, 'state_locked')) throw error;
    if (!isRollcallError(error))
      log.error('the agent could not encode or write its state; report this as a bug', { cause: causeOf(error) });
    const code = isRollcallError(error, 'disk_full') ? 'disk_full' : 'state_unwritable';
    const cause = isRollcallError(error) ? String(error.details['cause'] ?? error.code) : causeOf(error);
    return { type: 'persist_failed', code, cause };
  }
}

async function request(
  { transport, log }: LoopPorts,
  effect: Extract<Effect, { readonly request: unknown }>,
  signal: AbortSignal,
): Promise<AgentEvent> {
  try {
    return { type: 'answered', answer: await transport.request(effect.request, signal) };
  } catch (error) {
    if (isRollcallError(error)) {
      return {
        type: 'failed',
        code: error.code,
        cause: String(error.details['reason'] ?? error.details['cause'] ?? ''),
      };
    }
    log.error(
      'a request to the hub failed with an internal error; the agent retries; report this as a bug if it repeats',
      { cause: causeOf(error) },
    );
    return { type: 'failed', code: 'internal', cause: causeOf(error) };
  }
}

/** How the code that starts an agent stops it, observes it, and adds to its heartbeats. */
export interface AgentControl {
  /**
   * Whether the agent is stopping only so that another release can take over. The host must then not leave its pool.
   */
  readonly isHandingOver?: () => boolean;
  readonly signal?: AbortSignal;
  readonly onState?: (state: AgentState) => void;
  readonly report?: () => HeartbeatReports;
  /** With `false`, the agent learns of changes only at its heartbeat interval. */
  readonly wakeups?: boolean;
}
