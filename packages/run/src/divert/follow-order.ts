/** Decides what a front beside a server does next, and what new connections meet meanwhile. */
import type { Claim } from '@rollcall/core/internal/run';
import type { FrontState, Order } from './messages.ts';
import type { Fate } from './slots.ts';

export interface Fates {
  readonly present: Fate;
  readonly absent: Exclude<Fate, 'divert'>;
}

/** The run of the server that has the traffic. */
export interface Served {
  readonly invocation: string;
  /** The version that the agent had named, and the one that the front has chosen. */
  readonly told?: number | undefined;
  readonly version?: number | undefined;
  readonly isProven: boolean;
}

export interface View {
  readonly order: Order | undefined;
  /** The secret that the front checks. */
  readonly secret: string | undefined;
  /** Of the server's present run. Empty if it has none. */
  readonly invocation: string;
  readonly isListening: boolean;
  readonly served: Served | undefined;
}

/**
 * `pause`: hold new requests at once. `drain`: also wait for the running ones. `end_streams`: the run is being stopped.
 * `close`: no server is expected, so callers must learn that. `find`: ask the server whether it is ready.
 */
export type Action = 'keep' | 'pause' | 'drain' | 'wait' | 'end_streams' | 'close' | 'find';

/** The agent repeats an order twice a second. */
const ORDER_LASTS_MS = 15_000;

export function nextAction(view: View): Action {
  const { order, invocation, isListening, served } = view;
  const step = order === undefined || order.step === 'leave' ? 'serve' : order.step;
  // A run that has ended may be the one of the order, or a successor that has failed.
  const own = invocation === order?.invocation || invocation === '' ? step : 'serve';
  if (served !== undefined)
    return served.invocation === invocation && isListening ? whileServing(view, served, own) : 'pause';
  if (own === 'restart') return 'end_streams';
  if (own === 'drain') return 'wait';
  if (isListening) return 'find';
  return step === 'serve' ? 'close' : 'wait';
}

function whileServing(view: View, { version, told, isProven }: Served, step: Order['step']): Action {
  const wanted = toldVersion(view);
  if (step !== 'serve') return step === 'reload' && isProven && version === wanted ? 'keep' : 'drain';
  return isProven || [undefined, told, version].includes(wanted) ? 'keep' : 'pause';
}

/** The version that the server should have, according to the agent. */
export function toldVersion({ order, secret, invocation }: View): number | undefined {
  const versions = secret === undefined ? undefined : order?.versions[secret];
  return invocation === order?.invocation && order.step !== 'reload' ? versions?.has : versions?.next;
}

/** Whether the server's present run is being reloaded, so that only a proof of the new version counts. */
export function isReloading({ order, invocation }: View): boolean {
  return order?.step === 'reload' && order.invocation === invocation;
}

/** A slow server can be reloaded while the front asks for its version. The answer then names a token that it has lost. */
export function isAnswerCurrent(asked: View, now: View): boolean {
  const isSameQuestion = toldVersion(now) === toldVersion(asked) && isReloading(now) === isReloading(asked);
  return now.invocation === asked.invocation && isSameQuestion && nextAction(now) === 'find';
}

/** The version that the server has refused although it should have it. The front then gives it the one that it took. */
export function findRefused(view: View): number | undefined {
  const { served, order, invocation } = view;
  const told = toldVersion(view);
  const isSettled = served?.invocation === invocation && served.isProven && order?.step !== 'reload';
  const hasChosenOther = served?.told === told && served?.invocation === invocation;
  return (isSettled || hasChosenOther) && served?.version !== told ? told : undefined;
}

/** Returns why the front does not work with a server that has answered it. An obstacle keeps a new front from taking the port. */
export function findObstacle(claims: readonly Pick<Claim, 'kind'>[], isTrial: boolean): FrontState['obstacle'] {
  // After the trial, TLS can come and go with a reload, so only the claim reports it.
  if (isTrial && claims.some(({ kind }) => kind === 'tls')) return 'tls';
  return claims.some(({ kind }) => kind === 'refused') ? 'refuses' : undefined;
}

/** Neither the agent nor a command ends a restart of the other. And a command names no versions, so the agent's stay. */
export function replaces(given: Order, current: Order | undefined): boolean {
  const ends = given.step === 'serve' || (given.step === 'leave' && !given.isFromCommand);
  if (!ends || current === undefined || given.isFromCommand === current.isFromCommand) return true;
  return !given.isFromCommand && current.step === 'serve';
}

/** An agent that has died must not keep requests from a working server. A restart that has begun goes on without it. */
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

/** A unit's ExecStop or ExecReload may be waiting for a held call of its own. So a run that stays gets its requests back. */
export function afterStall(
  order: Order,
  lastedMs: number,
  { invocation, isListening }: Pick<View, 'invocation' | 'isListening'>,
  holdTimeoutMs: number,
): Order {
  const hasStayed = ['restart', 'reload'].includes(order.step) && isListening && invocation === order.invocation;
  return hasStayed && lastedMs > holdTimeoutMs / 3 ? { ...order, step: 'serve' } : order;
}

/** A front on demand gets its first order before it has worked with the server. Until then it has nothing to drain. */
export function duringTrial(order: Order): Order {
  return order.step === 'drain' ? { ...order, step: 'serve' } : order;
}

/** Whether a front on demand ends. `order` is the one in force, and `silentMs` counts from the last that was given. */
export function isSpent(order: Order | undefined, silentMs: number): boolean {
  const { step = 'serve' } = order ?? {};
  return step === 'leave' || (step === 'serve' && silentMs > ORDER_LASTS_MS);
}

export interface Standing {
  /** `guards`: the front may be the server's only check. */
  readonly role: 'holds' | 'shares' | 'guards';
  /** The front is new and has yet to work with the server, or it is being removed. */
  readonly isAside: boolean;
  /** `stuck`: it listens, and has not become ready in time. */
  readonly server: 'expected' | 'gone' | 'stuck';
  readonly hasDisabledVersion: boolean;
  readonly isStopping: boolean;
  /** `partly_broken`: the front cannot reach the server at some address of this family. `broken`: it can serve nobody. */
  readonly path?: 'working' | 'partly_broken' | 'broken';
}

export function fatesOf({ role, isAside, server, hasDisabledVersion, isStopping, path }: Standing): Fates {
  if (isAside) return { present: 'pass', absent: 'pass' };
  const absent = role === 'guards' || hasDisabledVersion ? 'refuse' : 'pass';
  const isImpaired = server === 'stuck' || path === 'partly_broken';
  if (isStopping || path === 'broken' || (isImpaired && absent === 'pass')) return { present: absent, absent };
  // The first callers of a server that returns would otherwise pass unseen.
  return { present: server !== 'gone' ? 'divert' : role === 'holds' ? 'pass' : 'refuse', absent };
}
