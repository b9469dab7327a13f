/** What a new container would change although Compose sees no difference. */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { Target } from './compose-commands.ts';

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

/**
 * The name of a proxy that could lose the service. Docker gives a starting container the lowest free address,
 * and nginx, for one, looks a name up only at its own start.
 */
export function findStrandedProxy(
  { project, service, containers }: Target,
  all: readonly Container[],
): string | undefined {
  const running = all.filter(isRunning);
  const isProxy = ({ Config: { Labels }, NetworkSettings: { Ports } }: Container): boolean =>
    Labels?.['com.docker.compose.project'] === project &&
    `,${Labels['com.docker.compose.depends_on']}:`.includes(`,${service}:`) &&
    Object.values(Ports ?? {}).some((published) => published?.length);
  const attachments = containers.filter(isRunning).flatMap((one) => Object.entries(one.NetworkSettings.Networks ?? {}));
  for (const [network, { IPAddress, Gateway, IPAMConfig }] of attachments) {
    const addressOf = (one: Container): string | undefined => one.NetworkSettings.Networks?.[network]?.IPAddress;
    if (!Gateway || !IPAddress || IPAMConfig?.IPv4Address) continue;
    const [low, own] = [numberOf(Gateway), numberOf(IPAddress)];
    const below = running.map((one) => numberOf(addressOf(one) ?? '')).filter((one) => one > low && one < own);
    const proxy = below.length < own - low - 1 && running.find((one) => addressOf(one) && isProxy(one));
    if (proxy) return proxy.Config.Labels?.['com.docker.compose.service'];
  }
  return undefined;
}

function numberOf(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
}
