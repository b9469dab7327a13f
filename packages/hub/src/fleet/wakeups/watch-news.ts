/** The parts of a heartbeat response that do not come from the host's own rows, and the hosts that each concerns. */
import type { Using } from '../../hub.ts';
import { findReplicasBehind } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';

/** Call once at startup. */
export function watchNews(hub: Using<'wakeups' | 'keys' | 'evidence' | 'releases' | 'replicas'>): void {
  const { wakeups, scans, releases } = hub;
  wakeups.watch(() => hub.authorities.bundleId);
  // A host that learns the new TLS key refuses each replica that still has the old one.
  let { serial } = hub.hubKey;
  wakeups.watch(() => {
    if (serial !== hub.hubKey.serial && findReplicasBehind(hub, hub.keys.get()).length === 0)
      serial = hub.hubKey.serial;
    return `${serial} ${serial === hub.hubKey.serial && hub.keys.get().pending === undefined}`;
  });
  // Listeners must learn that a version has ended. A new version comes with an assignment.
  wakeups.watch(() => Math.min(...hub.secrets.accepts(MASTER)));
  wakeups.watch(scans.countRequests, (hosts) => hosts.filter((host) => scans.due(host) !== undefined));
  wakeups.watch(
    () => releases.rollout,
    (hosts) => hosts.filter(({ id }) => releases.rollout?.includes(id)),
  );
  wakeups.watch(hub.restartTurns.countEnded, hub.restartTurns.selectNext);
}
