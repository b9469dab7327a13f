/** The simulator's own rules for which hosts may recover. */
import type { ProofHistory } from '@rollcall/core/pins';
import type { AgentMachine } from './machines/agent-machine.ts';
import type { StoreSnapshot } from './machines/store-snapshot.ts';
import type { World } from './world.ts';

export function pinOf({ hostKeys }: StoreSnapshot, host: string) {
  const row = hostKeys.find((key) => key.host === host && key.state === 'pinned');
  return row && { ...row, ...(JSON.parse(row.proofs ?? '{}') as ProofHistory) };
}

export function pinnedKeyOf({ snapshot }: World, host: string): Uint8Array | undefined {
  return pinOf(snapshot, host)?.public ?? undefined;
}

/** A replayed pin of an earlier incarnation does not count, even if the host rejoined with the same key. */
export function hasPinnedKey({ snapshot, ledger }: World, { host, state }: AgentMachine): boolean {
  const isEarlier = () => (pinOf(snapshot, host)?.incarnation ?? 1) < (snapshot.hosts.get(host)?.incarnation ?? 1);
  if (ledger.putBack.has(host) && isEarlier()) return false;
  return state?.durable.hostKeys.some((key) => key.public.fingerprint === snapshot.pins.get(host)) === true;
}

export function mayRecover({ knobs }: World, snapshot: StoreSnapshot, host: string): 'yes' | 'if approved' | 'no' {
  const pin = pinOf(snapshot, host);
  const row = snapshot.hosts.get(host);
  if (pin === undefined || pin.trust_source === 'first-use' || row?.status !== 'active') return 'no';
  const newest = Math.max(row.proven_version ?? 0, pin.grantedVersion);
  const isExcluded = snapshot.rotations.some(
    ({ reason, excluded, to_version }) => reason === 'leak' && excluded.includes(host) && to_version > newest,
  );
  return knobs.recovery === 'operator' || pin.isFrozen || isExcluded ? 'if approved' : 'yes';
}
