/** Finds the container behind the host of a login. Only this host's own issuer names a container, never the hub. */
import type { IssuerConfig } from '@rollcall/protocol';

/** Any other host stays as it is. */
export async function locateServer(
  issuers: readonly IssuerConfig[] | undefined,
  secret: string,
  host: string,
): Promise<string> {
  const { container, postgres, mysql, redis } = issuers?.find((one) => one.secret === secret) ?? {};
  if (container === undefined || URL.parse(postgres ?? mysql ?? redis ?? '')?.hostname !== host) return host;
  return (await import('@rollcall/platforms/internal/docker')).findServerAddress(container);
}
