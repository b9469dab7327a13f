/**
 * Lists the fleet-wide changes that cause a wake-up, which is a message that asks an agent to send a heartbeat
 * immediately. These are the parts of a heartbeat response that do not come from the host's own rows: the trust bundle,
 * the hub keys, the accepted master key versions, scan requests, agent rollouts, and restart slots that became free.
 */
import type { Using } from '../../hub.ts';
import { findReplicasBehind } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';

/**
 * Registers each of these values with `hub.wakeups`, together with the hosts that it affects. Call it once at startup.
 */
export function watchNews(hub: Using<'wakeups' | 'keys' | 'evidence' | 'releases' | 'replicas'>): void {
  const { wakeups, scans, releases } = hub;
  wakeups.watch(() => hub.authorities.bundleId);
  // Announce new hub keys only when all replicas have loaded them, because a host that learns the new TLS key refuses
  // each replica that still has the old one.
  let { serial } = hub.hubKey;
  wakeups.watch(() => {
    if (serial !== hub.hubKey.serial && findReplicasBehind(hub, hub.keys.get()).length === 0)
      serial = hub.hubKey.serial;
    return `${serial} ${serial === hub.hubKey.serial && hub.keys.get().pending === undefined}`;
  });
  // Agents' listeners must learn when a master key version is no longer accepted. A new version needs no watch, because
  // it changes each host's assignment.
  wakeups.watch(() => Math.min(...hub.secrets.accepts(MASTER)));
  wakeups.watch(scans.countRequests, (hosts) => hosts.filter((host) => scans.due(host) !== undefined));
  wakeups.watch(
    () => releases.rollout,
    (hosts) => hosts.filter(({ id }) => releases.rollout?.includes(id)),
  );
  wakeups.watch(hub.restartTurns.countEnded, hub.restartTurns.selectNext);
}
