/** An agent before 0.4 would write the stored form of a shaped credential where programs expect their URL or variables. */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { shapedOf } from '@rollcall/core/internal/credentials';
import type { Caches } from '../hub.ts';
import type { VersionRecord } from '../secrets/versions/secrets.ts';

export function isShaped({ value }: VersionRecord): boolean {
  return value !== undefined && shapedOf(decodeUtf8(value.reveal()) ?? '') !== undefined;
}

export function knowsNoShapes({ registry }: Pick<Caches, 'registry'>, host: string): boolean {
  const entry = registry.get(host);
  return entry?.status === 'active' && /^0\.[0-3]\./.test(entry.agentVersion ?? '');
}

export function wouldMisread(hub: Pick<Caches, 'registry' | 'secrets'>, host: string, secret: string): boolean {
  return knowsNoShapes(hub, host) && hub.secrets.versions(secret).some(isShaped);
}
