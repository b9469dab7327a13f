/**
 * Rate limits for heartbeats. Limits apply per host and credential type, never per address alone, because thousands of
 * hosts may share a load balancer.
 *
 * Each agent instance (one run of an agent, with a random id) has its own token bucket, so an attacker with a stolen
 * token cannot starve the real host. The attacker does not know the agent's instance id and has to invent new ones. A
 * host has a fixed number of slots for buckets. Known instances keep their slots, and new ones share a per-network
 * limit (docs/design/identity.md#rate-limits).
 */
import { limits } from '@rollcall/core/limits';
import { networkOf } from '@rollcall/protocol';
import type { Sender } from '../../access/authentication/authenticate.ts';
import { isOwnCertificate } from '../../access/authentication/strongest-credential.ts';
import type { HostEntry, Registry } from '../../fleet/registry/registry.ts';
import {
  admitNewClient,
  assignSlot,
  type ClientSlots,
  createSlots,
  renewSlot,
  type SlotLimits,
} from '../../http/client-slots.ts';
import { type Bucket, fullBucket, type Rate, takeFrom } from '../../http/rate-limit.ts';
import type { HeartbeatBudget, InstanceBuckets, OnlyInstance } from './heartbeat-budget.ts';

const NEW_UNLISTED_HOSTS_PER_SECOND = 200;
const NEW_UNLISTED_HOSTS_BURST = 10_000;

/** Returns 0 if the heartbeat is allowed, or the retry delay in milliseconds. */
type SenderLimit = (sender: Sender, instance: string, from: string, nowMs: number) => number;

/**
 * Returns the rate limiter for all heartbeats. Each credential type has a separate limit, so an attacker with a weak
 * credential cannot exhaust the agent's budget.
 */
export function createSenderLimit(registry: Pick<Registry, 'get'>): SenderLimit {
  const certificate = createHeartbeatLimit(inEntries('certificateBudget'));
  const derived = createHeartbeatLimit(inEntries('tokenBudget'));
  const random = createHeartbeatLimit();
  const shared = createHeartbeatLimit();
  const unlisted = createUnlistedHeartbeatLimit();
  return (sender, instance, from, nowMs) => {
    if (sender.authMethod !== 'shared-token') {
      const ofToken = sender.version === null ? random : derived;
      const limit = isOwnCertificate(sender.entry, sender.certificate) ? certificate : ofToken;
      return limit.take(sender.entry, instance, from, nowMs);
    }
    const { declaredHost } = sender;
    const entry = declaredHost === null ? undefined : registry.get(declaredHost);
    if (entry === undefined) return unlisted.take(declaredHost, instance, from, nowMs);
    return shared.take(entry, instance, from, nowMs);
  };
}

interface HeartbeatLimit<Host> {
  /**
   * `entry` is the host's registry entry. Returns 0 if the heartbeat is allowed, or the retry delay in milliseconds.
   */
  take(entry: Host, instance: string, from: string, nowMs: number): number;
}

/** The limit for senders that authenticate with a shared token, and specify an unknown host or no host. */
interface UnlistedHeartbeatLimit {
  take(declaredHost: string | null, instance: string, from: string, nowMs: number): number;
}

const heartbeats: Rate = { perSecond: limits.heartbeatsPerSecond, burst: limits.heartbeatsBurst };

const ofOneHost: SlotLimits = {
  slots: limits.heartbeatInstancesPerHost,
  newClients: { perSecond: 1_000 / limits.newInstanceEveryMs, burst: limits.heartbeatInstancesPerHost },
};

const ofUnlisted: SlotLimits = {
  slots: limits.unlistedHosts,
  newClients: { perSecond: NEW_UNLISTED_HOSTS_PER_SECOND, burst: NEW_UNLISTED_HOSTS_BURST },
};

/**
 * Once a single instance has been sending for this long, the slots of other instances have expired and the limit on new
 * instances has refilled. The host's state can then shrink to a single bucket.
 */
const ALONE_MS = Math.max(limits.heardKeptMs, limits.heartbeatInstancesPerHost * limits.newInstanceEveryMs);

interface Budgets<Host> {
  get(host: Host): HeartbeatBudget | undefined;
  set(host: Host, budget: HeartbeatBudget): void;
}

/**
 * Stores budgets in a field of each registry entry. This is for credentials that nearly every host uses, because a
 * `WeakMap` of a whole fleet is slow to read and to garbage collect.
 */
function inEntries(field: 'tokenBudget' | 'certificateBudget'): Budgets<HostEntry> {
  return {
    get: (entry) => entry[field],
    set: (entry, budget) => {
      entry[field] = budget;
    },
  };
}

/**
 * Creates the limit for registered hosts with one credential type. To save memory, a host starts with a single bucket,
 * and gets a table of slots only when a second instance appears. The budget of a removed host is garbage collected with
 * its entry.
 */
export function createHeartbeatLimit<Host extends object>(byHost: Budgets<Host> = new WeakMap()): HeartbeatLimit<Host> {
  return {
    take(entry, instance, from, nowMs) {
      let state = byHost.get(entry);
      if (state === undefined) {
        state = { tokens: heartbeats.burst, atMs: nowMs, instance, from, sinceMs: nowMs };
        byHost.set(entry, state);
      } else if (state.instance !== instance) {
        state = { buckets: 'buckets' in state ? state.buckets : toBuckets(state), instance, sinceMs: nowMs };
        byHost.set(entry, state);
      } else if ('buckets' in state && nowMs - state.sinceMs > ALONE_MS) {
        const { tokens, atMs } = renewSlot(state.buckets, instance, nowMs) ?? fullBucket(heartbeats, nowMs);
        state = { tokens, atMs, instance, from, sinceMs: state.sinceMs };
        byHost.set(entry, state);
      }
      return 'buckets' in state
        ? takeForInstance(state.buckets, instance, from, nowMs)
        : takeFrom(state, heartbeats, nowMs);
    },
  };
}

/** Converts a host's single bucket to a table of slots that contains it. */
function toBuckets(only: OnlyInstance): InstanceBuckets {
  const buckets = createSlots<Bucket>(ofOneHost, only.sinceMs);
  const network = networkOf(only.from);
  admitNewClient(buckets, ofOneHost, network, only.sinceMs);
  assignSlot(buckets, ofOneHost, { key: only.instance, network, value: only }, only.atMs);
  return buckets;
}

/**
 * Creates the limit for unregistered hosts. Anyone with the shared token can claim any name, so budgets are keyed by
 * network and name, or by network and instance if there is no name. They are independent of each other as long as slots
 * are free.
 */
export function createUnlistedHeartbeatLimit(): UnlistedHeartbeatLimit {
  let byHost: ClientSlots<InstanceBuckets> | undefined;
  return {
    take(declaredHost, instance, from, nowMs) {
      byHost ??= createSlots(ofUnlisted, nowMs);
      const network = networkOf(from);
      const key = `${network} ${declaredHost ?? `? ${instance}`}`;
      let instances = renewSlot(byHost, key, nowMs);
      if (instances === undefined) {
        const waitMs = admitNewClient(byHost, ofUnlisted, network, nowMs);
        if (waitMs > 0) return waitMs;
        instances = createSlots(ofOneHost, nowMs);
        assignSlot(byHost, ofUnlisted, { key, network, value: instances }, nowMs);
      }
      return takeForInstance(instances, instance, from, nowMs);
    },
  };
}

/** Charges one heartbeat to the instance's bucket. Returns 0 if it is allowed, or the retry delay in milliseconds. */
function takeForInstance(instances: InstanceBuckets, instance: string, from: string, nowMs: number): number {
  let bucket = renewSlot(instances, instance, nowMs);
  if (bucket === undefined) {
    const network = networkOf(from);
    const waitMs = admitNewClient(instances, ofOneHost, network, nowMs);
    if (waitMs > 0) return waitMs;
    bucket = fullBucket(heartbeats, nowMs);
    assignSlot(instances, ofOneHost, { key: instance, network, value: bucket }, nowMs);
  }
  return takeFrom(bucket, heartbeats, nowMs);
}
