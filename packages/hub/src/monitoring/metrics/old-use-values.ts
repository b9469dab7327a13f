/** Uses of the old version for each service. They come from the rotation's evidence, which replicas store and share. */
import { addUses, boundServices, type OldUses, reservedServices } from '@rollcall/core/internal/old-uses';
import type { Using } from '../../hub.ts';
import { REPLICA } from '../../secrets/evidence/evidence.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import type { Count } from './rotation-values.ts';

type Name = `rollcall_old_version_${'uses' | 'last_use_timestamp_seconds'}`;

/** Reads only memory. A service that reports no uses has no series, because 0 would be a guess. */
export async function oldUseValues({ clock, evidence, secrets }: Using<'evidence'>): Promise<Record<Name, Count[]>> {
  const rotating = secrets.tokens().filter((secret) => secrets.retiring(secret) !== null);
  const bySecret = new Map(
    rotating.map((secret) => [
      secret,
      new Map<string, OldUses>([[reservedServices.hub, { uses: 0, lastUseMs: null }]]),
    ]),
  );
  await inSlices(clock, evidence.records(), ({ verifier, secret, version, seen }) => {
    const totals = bySecret.get(secret);
    if (totals !== undefined && version === secrets.retiring(secret)) addUses(totals, serviceOf(verifier), seen);
  });
  const rows = [...bySecret].flatMap(([secret, totals]) =>
    [...boundServices(totals)].map(([service, uses]) => ({ labels: { secret, service }, ...uses })),
  );
  return {
    rollcall_old_version_uses: rows.map(({ labels, uses }) => ({ labels, value: uses })),
    rollcall_old_version_last_use_timestamp_seconds: rows.flatMap(({ labels, lastUseMs }) =>
      lastUseMs === null ? [] : { labels, value: Math.floor(lastUseMs / 1_000) },
    ),
  };
}

/** A verifier is the hub, `HOST/SERVICE`, or `HOST` for the listener of an agent. */
function serviceOf(verifier: string): string {
  return verifier === REPLICA ? reservedServices.hub : (verifier.split('/')[1] ?? reservedServices.agents);
}
