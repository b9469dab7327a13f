/**
 * The host's keys: the current one first, then the others from newest to oldest. A new key is stored before the hub sees
 * it. Former keys stay until the hub ends their overlap: deliveries in flight need them, and so does a hub that is
 * restored from a backup with an earlier pin.
 */
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import { generateHostKey, type HostKeyPair } from '@rollcall/core/seal';
import type { AgentState } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';

export function findHostKey({ hostKeys }: DurableState, fingerprint: string | undefined): HostKeyPair | undefined {
  return hostKeys.find((key) => key.public.fingerprint === fingerprint);
}

export function currentHostKey({ hostKeys: [first] }: DurableState): HostKeyPair {
  if (first === undefined) throw new TypeError('a state without a host key');
  return first;
}

/** The key for heartbeats: the pinned one if the host has it, because any other key would alert the operators. */
export function keyToPublish({ durable, lastAnswer }: AgentState): HostKeyPair {
  return findHostKey(durable, lastAnswer?.pinned) ?? currentHostKey(durable);
}

/**
 * Generates an X-Wing key if the hub has named that suite, or the host has such a key. So a host never goes back to
 * X25519, and still works with a hub of release 0.1.0.
 */
export function generateNextKey(
  held: readonly HostKeyPair[],
  named: 'x-wing' | undefined,
  random: Random,
): HostKeyPair {
  return generateHostKey(random, named ?? (held.some(({ suite }) => suite === 'x-wing') ? 'x-wing' : 'x25519'));
}

/** Adds a key without using it yet. If there are too many, drops the oldest that is neither pinned nor in a request. */
export function withNewKey({ durable, lastAnswer }: AgentState, key: HostKeyPair): DurableState {
  const hostKeys = durable.hostKeys.toSpliced(1, 0, key);
  const { proving, joining } = durable;
  const needed = [lastAnswer?.pinned, proving?.nextKey, joining?.hostKey];
  const isFull = hostKeys.length > limits.hostKeysPerHost;
  const dropped = isFull && hostKeys.findLast((other) => !needed.includes(other.public.fingerprint));
  return {
    ...durable,
    hostKeys: hostKeys.filter((other) => other !== dropped),
    // An unfinished rotation must not continue with its earlier key after a rejoin, because old copies have that key.
    ...(proving === undefined ? {} : { proving: { attempt: proving.attempt } }),
  };
}

/** Makes a stored key the current one. */
export function withCurrentKey(durable: DurableState, fingerprint: string | undefined): DurableState {
  const key = findHostKey(durable, fingerprint);
  if (key === undefined) return durable;
  return { ...durable, hostKeys: [key, ...durable.hostKeys.filter((other) => other !== key)] };
}

/** Erases nothing while a join or a rotation is unfinished, because the hub may yet pin the key of that request. */
export function withoutFormerKeys(durable: DurableState, pinned: string | undefined): DurableState {
  const { hostKeys, joining, proving } = durable;
  const current = currentHostKey(durable);
  const isSettled = current.public.fingerprint === pinned && joining === undefined && proving?.nextKey === undefined;
  return isSettled && hostKeys.length > 1 ? { ...durable, hostKeys: [current] } : durable;
}

/** Call before a new incarnation. A stolen copy of the disk has the keys of pending certificates too. */
export function withoutPendingKeys(durable: DurableState): DurableState {
  const slots = [...durable.certificates].map(([use, { asked: _asked, ...slot }]) => [use, slot] as const);
  return { ...durable, certificates: new Map(slots) };
}
