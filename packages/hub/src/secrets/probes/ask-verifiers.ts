/** Sends shared tokens to the real listeners of verifiers, like a caller would, to see whether they accept them. */
import { RollcallError } from '@rollcall/core/errors';
import { deriveHostKeys, encodeToken } from '@rollcall/core/keys';
import { commandVersions } from '@rollcall/core/rotation';
import { agentRoutes, routes } from '@rollcall/protocol';
import { judgeHubSpki } from '@rollcall/x509';
import { askOwnListener } from '../../adapters/ask-listener.ts';
import { askUrl } from '../../adapters/ask-url.ts';
import { masterOf } from '../../fleet/registry/registry.ts';
import type { Caches, Hub, Using } from '../../hub.ts';
import { MASTER } from '../versions/secrets.ts';
import type { HostClient } from './host-client.ts';
import type { AskVerifier, ProbedHost } from './probes.ts';

/** `fleetAddress`: the `HOST:PORT` on which this hub listens for hosts. */
export function createAskVerifier(
  hub: Using<'evidence' | 'keys'>,
  client: HostClient,
  fleetAddress: string,
): AskVerifier {
  return {
    replica: (token, as, host) => askReplica(hub, fleetAddress, { token, as: as ?? 'probe', of: host }),
    host: (target, token) => askHost(hub, client, target, token),
    url: askUrl,
  };
}

/**
 * First finds a command credential that the listener accepts by itself, so that a later refusal can only be caused by
 * the token. Rejects with `commands_refused` if there is none.
 */
async function askHost(
  hub: Caches,
  client: HostClient,
  { host, address }: ProbedHost,
  token: string,
): Promise<'accepted' | 'refused'> {
  const entry = hub.registry.get(host);
  const { method, path } = agentRoutes.echo;
  const newest = entry === undefined ? 0 : (masterOf(entry)?.send ?? 0);
  for (const version of commandVersions(newest, hub.secrets.accepts(MASTER))) {
    const keys = deriveHostKeys(hub.secrets.masterKey(version), host, entry?.incarnation ?? 0, ['command']);
    const headers = {
      authorization: `Bearer ${encodeToken('rcc', keys['command'] as Uint8Array)}`,
      'x-rollcall-host': host,
      'x-rollcall-probe': '1',
    };
    const ask = async (more: Readonly<Record<string, string>>) =>
      verdictOf((await client.request({ host, address, method, path, headers: { ...headers, ...more } })).status);
    if ((await ask({})) === 'accepted') return ask({ 'x-node-token': token });
  }
  throw new RollcallError('commands_refused', { host });
}

function verdictOf(status: number): 'accepted' | 'refused' {
  if (status === 200) return 'accepted';
  if (status === 401) return 'refused';
  throw new RollcallError('listener_answer_unusable', { status });
}

/** Rejects with `hub_unreachable`, `hub_timeout` or `hub_answer_unusable`. */
async function askReplica(
  hub: Pick<Hub, 'identity' | 'probes'>,
  address: string,
  { token, as, of }: { readonly token: string; readonly as: 'probe' | 'caller'; readonly of: string | undefined },
): Promise<'accepted' | 'refused'> {
  const headers = {
    ...(of === undefined ? { 'x-node-token': token } : { authorization: `Bearer ${token}`, 'x-rollcall-host': of }),
    'user-agent': 'rollcall-probe',
    ...(as === 'probe' ? { 'x-rollcall-probe': hub.probes.mark } : {}),
  };
  const { method, path } = routes.whoAmI;
  // Another program may be listening on this port by now. Dates are not checked, so that an expired authority blocks no rotation.
  const verify = (leaf: Uint8Array): void => void judgeHubSpki({ leaf, spki: hub.identity.hubTrust.spki });
  const status = await askOwnListener({ address, method, path, headers }, verify);
  if (status === 200 || status === 401) return verdictOf(status);
  throw new RollcallError('hub_answer_unusable', { status });
}
