/** What a new container would change although Compose sees no difference. */
import type { Target } from './compose-commands.ts';
import type { ComposeConfig } from './compose-config.ts';

type Settings = ReadonlyMap<string, string>;

const PROXIES = { HTTP_PROXY: 'httpProxy', HTTPS_PROXY: 'httpsProxy', NO_PROXY: 'noProxy', ALL_PROXY: 'allProxy' };

/** Compose adds the proxies of the user who runs it. `ofRoot` are those in root's `~/.docker/config.json`. */
export function findOtherProxy(
  { wanted, actual }: Readonly<Record<'wanted' | 'actual', Settings>>,
  ofImage: readonly string[],
  ofRoot: Readonly<Record<string, string | undefined>>,
): string | undefined {
  return Object.entries(PROXIES).find(([name, key]) => {
    const next = ofRoot[key] || ofImage.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);
    return !wanted.has(`environment.${name}`) && (actual.get(`environment.${name}`) ?? '') !== (next ?? '');
  })?.[0];
}

/** Returns a network that someone has added with `docker network connect`, and that a new container would lack. */
export function findAddedNetwork({ service, containers }: Target, config: ComposeConfig): string | undefined {
  const declared = Object.keys(config.services?.[service]?.networks ?? {}).map((key) => config.networks?.[key]?.name);
  // With `network_mode`, a service declares none. A file may also give the id of a network instead of its name.
  return containers
    .map(({ NetworkSettings }) => Object.keys(NetworkSettings.Networks ?? {}))
    .find((attached) => declared.length > 0 && attached.length > declared.length)
    ?.find((name) => !declared.includes(name));
}
