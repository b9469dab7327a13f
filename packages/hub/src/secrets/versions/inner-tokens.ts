/** Finds the services whose inner token equals a version of a shared token. No rotation changes an inner token. */
import { serviceId } from '@rollcall/core/rotation';
import type { SecretRow } from '@rollcall/protocol';
import { inSlices } from '../../transactions/in-slices.ts';
import type { AheadHub } from '../assignments/hosts-ahead.ts';
import { MASTER } from './secrets.ts';

/** Includes offline hosts, because their daemons keep running. */
export async function showInnerTokens(hub: AheadHub, secret: string): Promise<Pick<SecretRow, 'innerTokens'>> {
  if (secret === MASTER) return {};
  const byVersion = new Map<number | undefined, string[]>(
    hub.secrets.versions(secret).map(({ version }) => [version, []]),
  );
  await inSlices(hub.clock, hub.registry.entries(), ({ id, incarnation, status }) => {
    if (status === 'evicted') return;
    for (const service of hub.reports.of(id, incarnation).services)
      if (service.secret === secret) byVersion.get(service.innerVersion)?.push(serviceId(id, service.name));
  });
  const accepted = hub.secrets.accepts(secret);
  const innerTokens = hub.secrets
    .versions(secret)
    .map(({ version }) => ({ version, isRetired: !accepted.includes(version), services: byVersion.get(version) ?? [] }))
    .filter(({ services }) => services.length > 0);
  return innerTokens.length === 0 ? {} : { innerTokens };
}
