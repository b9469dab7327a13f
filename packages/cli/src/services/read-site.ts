/** Reads the proxy's own configuration, and fits a service into it. */
import { dirname } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import type { ProxiedService, TokenFileConfig } from '@rollcall/protocol';
import { rootOf, type SiteFit } from '@rollcall/protocol/internal/proxies';
import type { Io } from '../ports.ts';
import { findProxyConfig, readerOf } from './find-proxy-config.ts';
import { proxies } from './proxies.ts';
import type { ProxyRecord } from './proxy-record.ts';

export interface Site extends SiteFit {
  readonly config: readonly string[];
  /** Why the configuration is unknown. */
  readonly unread?: string;
}

export async function readSite(
  io: Pick<Io, 'files' | 'configFiles'>,
  { proxy, config: known }: Pick<ProxyRecord, 'proxy' | 'config'>,
  { reload, service: probed }: TokenFileConfig,
  service: ProxiedService,
): Promise<Site> {
  const { read, fitSite } = proxies[proxy];
  const url = new URL(probed?.probeUrl ?? '');
  const unknown = (unread: string): Site => ({ ...fitSite(service, url, rootOf('')), config: known, unread });
  try {
    const config = known.length > 0 ? known : await findProxyConfig(io, proxy, reload);
    if (config.length === 0) return unknown(`the configuration of ${proxy} was not found`);
    return { ...fitSite(service, url, await read(config, readerOf(io), dirname(service.directory))), config };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return unknown([error.details['problems'] ?? error.message].flat().map(String).join());
  }
}
