/** The stores and issuers of an agent that cannot try them. A login from the operator's shell would prove nothing about it. */
import { isStoreUri } from '@rollcall/protocol';
import type { PlatformCheck } from '@rollcall/protocol/internal/platform-checks';

export function issuerName(secret: string): string {
  return `issuer of ${secret}`;
}

export function uncheckedPlatforms(
  tokenFiles: readonly { readonly path: string }[],
  issuers: readonly { readonly secret: string }[],
  isRunning: boolean,
): PlatformCheck[] {
  const reason = isRunning
    ? 'the agent did not run the check; if it is an older release, restart it'
    : 'the agent is not running, and the check needs its credentials';
  return [
    ...issuers.map(({ secret }) => issuerName(secret)),
    ...tokenFiles.map(({ path }) => path).filter(isStoreUri),
  ].map((platform) => ({ platform, action: 'access', result: 'unchecked', reason }));
}
