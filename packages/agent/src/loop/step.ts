/** Builds the three possible results of `tick`: wait, write the state, or send a request. */
import type { Activity, AgentState, Effect, LogAction, TickResult, Write } from '../state/agent-state.ts';

export function wait(state: AgentState, monotonicMs: number, logs: readonly LogAction[] = []): TickResult {
  return perform({ ...state, doing: { kind: 'waiting' } }, { type: 'wake_at', monotonicMs }, logs);
}

export function write(state: AgentState, writing: Write, logs: readonly LogAction[]): TickResult {
  const effect: Effect = { type: 'persist', next: writing.next };
  return perform({ ...state, doing: { kind: 'persisting', ...writing } }, effect, logs);
}

export function send(
  state: AgentState,
  asking: Omit<Extract<Activity, { kind: 'asking' }>, 'kind'>,
  effect: Effect,
  logs: readonly LogAction[],
): TickResult {
  return perform({ ...state, doing: { kind: 'asking', ...asking }, lastRoute: asking.route }, effect, logs);
}

/** Returns the current activity. An event for a different activity is a bug in the loop or the simulator. */
export function assertActivity<Kind extends Activity['kind']>(
  { doing }: AgentState,
  kind: Kind,
): Extract<Activity, { kind: Kind }> {
  if (doing.kind !== kind) throw new TypeError(`tick: this event belongs to ${kind}, not to ${doing.kind}`);
  return doing as Extract<Activity, { kind: Kind }>;
}

/** A write that carries no delivery. */
export const nothingDelivered: Pick<Write, 'secrets' | 'refusedBefore' | 'isStartupWrite'> = {
  secrets: [],
  refusedBefore: new Map(),
  isStartupWrite: false,
};

function perform(state: AgentState, effect: Effect, logs: readonly LogAction[]): TickResult {
  return { state, actions: [...logs, effect] };
}
