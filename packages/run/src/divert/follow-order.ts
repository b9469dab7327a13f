/**
 * The decisions of a front that runs beside a server which systemd or Docker supervises: what the front does next, and
 * what happens to new connections in the meantime. `adapters/divert/beside.ts` calls these pure functions.
 *
 * The "front" is a proxy to which the kernel diverts the server's connections, so that it can hold requests during a
 * restart. An `Order` is an instruction from the agent or from a `service` command. A "run" is one start of the server,
 * identified by its `invocation` id. A new front is on "trial", and lets callers reach the server directly, until it
 * has shown that it works with the server. An on-demand front runs only while it receives instructions.
 */
import type { Claim } from '@rollcall/core/internal/run';
import type { FrontState, Order } from './messages.ts';
import type { Fate } from './slots.ts';

/** What the kernel does with a new connection: `divert` it to the front, `pass` it to the server, or `refuse` it. */
export interface Fates {
  /** Applies while the front is listening. */
  readonly present: Fate;
  /** Applies while the front is not listening, for example after it has crashed. */
  readonly absent: Exclude<Fate, 'divert'>;
}

/** The run of the server to which the front forwards requests. */
export interface Served {
  readonly invocation: string;
  /** The version of the secret that the agent expected this run to use, when the front began to serve it. */
  readonly told?: number | undefined;
  /** The version that the front has chosen to send to this run. */
  readonly version?: number | undefined;
  /** Whether the run has accepted `version` and rejected every other version. If false, `version` is a guess. */
  readonly isProven: boolean;
}

/** A snapshot of what the front knows. */
export interface View {
  /** The instruction in force, if any. */
  readonly order: Order | undefined;
  /** The secret that the front checks, or `undefined` if it only holds requests. */
  readonly secret: string | undefined;
  /** The id of the server's current run. Empty if the server is not running. */
  readonly invocation: string;
  readonly isListening: boolean;
  /** `undefined` while the front forwards requests to no run. */
  readonly served: Served | undefined;
}

/**
 * What the front does next.
 * - `keep`: continue to forward requests.
 * - `pause`: hold new requests immediately.
 * - `drain`: hold new requests, and wait for those in progress.
 * - `wait`: continue to hold requests.
 * - `end_streams`: close the remaining streams, because the run is being stopped.
 * - `close`: turn callers away, because no server is expected.
 * - `find`: ask the server whether it is ready.
 */
export type Action = 'keep' | 'pause' | 'drain' | 'wait' | 'end_streams' | 'close' | 'find';

/** How long an instruction stays valid without being repeated. The agent repeats it twice a second. */
const ORDER_LASTS_MS = 15_000;

/** Returns the front's next action. An instruction applies to the run that it names, not to a later run. */
export function nextAction(view: View): Action {
  const { order, invocation, isListening, served } = view;
  const step = order === undefined || order.step === 'leave' ? 'serve' : order.step;
  // If nothing is running, the run that exited may be the one in the instruction, or a successor that failed.
  const stepForRun = invocation === order?.invocation || invocation === '' ? step : 'serve';
  if (served !== undefined)
    return served.invocation === invocation && isListening ? whileServing(view, served, stepForRun) : 'pause';
  if (stepForRun === 'restart') return 'end_streams';
  if (stepForRun === 'drain') return 'wait';
  if (isListening) return 'find';
  return step === 'serve' ? 'close' : 'wait';
}

/**
 * Returns the action for a run that receives the traffic and is still listening. During a reload, it keeps the traffic
 * only once it is proven to use the new version. Otherwise, the front pauses if the agent corrects a guessed version.
 */
function whileServing(view: View, { version, told, isProven }: Served, step: Order['step']): Action {
  const wanted = toldVersion(view);
  if (step !== 'serve') return step === 'reload' && isProven && version === wanted ? 'keep' : 'drain';
  return isProven || [undefined, told, version].includes(wanted) ? 'keep' : 'pause';
}

/**
 * Returns the version that the server's current run should use according to the agent, or `undefined` if that is
 * unknown. For a later run, or during a reload, this is the version in the server's files.
 */
export function toldVersion({ order, secret, invocation }: View): number | undefined {
  const versions = secret === undefined ? undefined : order?.versions[secret];
  return invocation === order?.invocation && order.step !== 'reload' ? versions?.has : versions?.next;
}

/** Returns whether the server's current run is being reloaded, in which case only proof of the new version counts. */
export function isReloading({ order, invocation }: View): boolean {
  return order?.step === 'reload' && order.invocation === invocation;
}

/**
 * Returns whether the server's answer to a probe that began at `asked` is still valid `now`. A slow server can be
 * reloaded during the probe, and its answer then refers to a token that it no longer accepts.
 */
export function isAnswerCurrent(asked: View, now: View): boolean {
  const isSameQuestion = toldVersion(now) === toldVersion(asked) && isReloading(now) === isReloading(asked);
  return now.invocation === asked.invocation && isSameQuestion && nextAction(now) === 'find';
}

/**
 * Returns the version that the server should use but has rejected, or `undefined` if there is none. The front then
 * keeps sending the version that the server accepted.
 */
export function findRefused(view: View): number | undefined {
  const { served, order, invocation } = view;
  const told = toldVersion(view);
  const isSettled = served?.invocation === invocation && served.isProven && order?.step !== 'reload';
  const hasChosenOther = served?.told === told && served?.invocation === invocation;
  return (isSettled || hasChosenOther) && served?.version !== told ? told : undefined;
}

/**
 * Returns why the front cannot work with a server that has answered it, or `undefined` if it can. `claims` are the
 * front's findings about the server. An obstacle prevents a new front from taking over the port.
 */
export function findObstacle(claims: readonly Pick<Claim, 'kind'>[], isTrial: boolean): FrontState['obstacle'] {
  // After the trial, a reload can turn TLS on or off, so it is only reported as a claim, and is not an obstacle.
  if (isTrial && claims.some(({ kind }) => kind === 'tls')) return 'tls';
  return claims.some(({ kind }) => kind === 'refused') ? 'refuses' : undefined;
}

/**
 * Returns whether the instruction `given` replaces `current`. It normally does. However, the agent and a command cannot
 * end each other's restart. A command's `serve` does not replace any instruction of the agent, because a command
 * supplies no versions, and the agent's versions must be kept.
 */
export function replaces(given: Order, current: Order | undefined): boolean {
  const endsRestart = given.step === 'serve' || (given.step === 'leave' && !given.isFromCommand);
  if (!endsRestart || current === undefined || given.isFromCommand === current.isFromCommand) return true;
  return !given.isFromCommand && current.step === 'serve';
}

/**
 * Returns the instruction that is in force after it has not been repeated for `silentMs`. It turns into `serve` after
 * 15 seconds, so that a dead agent cannot keep requests from a working server. A restart that has already begun
 * continues without the agent, and expires after `holdTimeoutMs` instead. `leave` never expires.
 */
export function afterSilence(
  order: Order,
  silentMs: number,
  { invocation, isListening }: Pick<View, 'invocation' | 'isListening'>,
  holdTimeoutMs: number,
): Order {
  const hasBegun = order.step === 'restart' && !(isListening && invocation === order.invocation);
  const hasLapsed = order.step !== 'leave' && silentMs > (hasBegun ? holdTimeoutMs : ORDER_LASTS_MS);
  return hasLapsed ? { ...order, step: 'serve' } : order;
}

/**
 * Returns `serve` in place of a `restart` or `reload` that has lasted more than a third of `holdTimeoutMs` while the
 * same run keeps listening, and otherwise returns `order`. The unit's ExecStop or ExecReload command may itself be
 * waiting for a request that the front holds.
 */
export function afterStall(
  order: Order,
  lastedMs: number,
  { invocation, isListening }: Pick<View, 'invocation' | 'isListening'>,
  holdTimeoutMs: number,
): Order {
  const hasStayed = ['restart', 'reload'].includes(order.step) && isListening && invocation === order.invocation;
  return hasStayed && lastedMs > holdTimeoutMs / 3 ? { ...order, step: 'serve' } : order;
}

/**
 * Returns the instruction that an on-demand front follows during its trial: `drain` becomes `serve`. Such a front
 * receives its first instruction before it has worked with the server, when it has nothing to drain yet.
 */
export function duringTrial(order: Order): Order {
  return order.step === 'drain' ? { ...order, step: 'serve' } : order;
}

/**
 * Returns whether an on-demand front should exit: after `leave`, or after 15 seconds without an instruction while it is
 * only serving. `order` is the instruction in force, and `silentMs` is the time since the last one was received.
 */
export function isSpent(order: Order | undefined, silentMs: number): boolean {
  const { step = 'serve' } = order ?? {};
  return step === 'leave' || (step === 'serve' && silentMs > ORDER_LASTS_MS);
}

/** The front's situation, from which `fatesOf` decides what happens to new connections. */
export interface Standing {
  /**
   * `holds`: the front checks no tokens. `shares`: it checks tokens, but also forwards requests without one. `guards`:
   * it may be the server's only token check.
   */
  readonly role: 'holds' | 'shares' | 'guards';
  /** Whether the front is still on trial, or is being removed. */
  readonly isAside: boolean;
  /** `gone`: no server is expected. `stuck`: the server is listening, but has not become ready in time. */
  readonly server: 'expected' | 'gone' | 'stuck';
  /** Whether the server still uses a version of the secret that has been disabled. */
  readonly hasDisabledVersion: boolean;
  readonly isStopping: boolean;
  /**
   * Whether the front can reach the server. `partly_broken`: not at some address of this address family. `broken`: the
   * front cannot serve any caller.
   */
  readonly path?: 'working' | 'partly_broken' | 'broken';
}

/**
 * Returns what the kernel should do with new connections. A front that is on trial or being removed lets them pass. Any
 * other front normally has them diverted to itself. If it is down, stopping or cannot reach the server, they pass
 * directly to the server, unless the front `guards` the server or the server uses a disabled version. In those two
 * cases, they are refused.
 */
export function fatesOf({ role, isAside, server, hasDisabledVersion, isStopping, path }: Standing): Fates {
  if (isAside) return { present: 'pass', absent: 'pass' };
  const absent = role === 'guards' || hasDisabledVersion ? 'refuse' : 'pass';
  const isImpaired = server === 'stuck' || path === 'partly_broken';
  const actsAsAbsent = isStopping || path === 'broken' || (isImpaired && absent === 'pass');
  if (actsAsAbsent) return { present: absent, absent };
  // While the server is gone, a front that checks tokens refuses connections. Otherwise, the first callers of a
  // returning server would reach it unobserved.
  return { present: server !== 'gone' ? 'divert' : role === 'holds' ? 'pass' : 'refuse', absent };
}
