/** What would keep a pod from starting or serving once it is wrapped. */
import { isAtPort } from './adapt-probes.ts';
import type { TokenUse } from './find-token.ts';
import type { Ingress, PodSpec } from './objects.ts';
import { flagOf, RUN, type RunWish } from './run-annotation.ts';

/** The wrapper's process, and its files. */
const LEAST_LIMITS = { memory: '128Mi', 'ephemeral-storage': '256Mi' } as const;

/** `added` has the names of the wrapper's volumes, each of which is mounted at `/NAME`. */
export function findObstacle(
  spec: PodSpec,
  use: TokenUse,
  wish: RunWish,
  added: readonly string[],
): string | undefined {
  const { container, variable } = use;
  const { env = [], volumeMounts = [], startupProbe, readinessProbe, livenessProbe, lifecycle } = container;
  const probes = [startupProbe, readinessProbe, livenessProbe];
  if (spec.hostNetwork) return 'The agent does not query pods that use the network of their node. Remove hostNetwork.';

  const taken = [
    ...[...spec.containers, ...(spec.initContainers ?? []), ...(spec.volumes ?? [])].map(({ name }) => name),
    ...volumeMounts.map(({ mountPath }) => mountPath.split('/')[1] ?? ''),
  ].find((name) => added.includes(name));
  if (taken !== undefined)
    return `Rename the container, volume or mount ${taken}, because the wrapper needs that name.`;

  const gets = probes.map((probe) => probe?.httpGet).filter((get) => isAtPort(get, use));
  const guarded = flagOf(wish, '--ready-path') ?? use.path;
  if (gets.some(({ path, httpHeaders }) => path === guarded && httpHeaders === undefined))
    return `The kubelet requests ${guarded} without the token. In rollcall/probe on secret/${use.secret}, specify a path that requires the token.`;
  const hasTls = use.hasTls || gets.some(({ scheme }) => scheme === 'HTTPS');
  if (hasTls && flagOf(wish, '--tls-cert') === undefined)
    return `The wrapper must terminate TLS. Configure the program to serve plain HTTP, and add --tls-cert=FILE --tls-key=FILE to ${RUN}.`;

  const references = JSON.stringify([env, probes, lifecycle]).matchAll(/\$[({]?(\w+)/g);
  if ([...references].some(([, name]) => name === variable))
    return `The wrapper passes ${variable} only to the program. Remove references to it from the container's other variables, probes and hooks.`;
  if ([...env, ...wish.variables].findLast(({ name }) => name === 'LD_PRELOAD')?.value)
    return `LD_PRELOAD would apply to the wrapper. Set ${RUN} to "LD_PRELOAD= -- env LD_PRELOAD=LIBRARY PROGRAM".`;

  for (const [resource, least] of Object.entries(LEAST_LIMITS))
    if (bytesOf(container.resources?.limits?.[resource] ?? least) < bytesOf(least))
      return `The wrapper runs in the container ${container.name}. Raise its ${resource} limit by ${least}.`;
  return undefined;
}

/** The wrapper replaces the `X-Forwarded-*` headers of an unnamed proxy, and a program that insists on HTTPS would then redirect forever. */
export function findUnnamedProxy(ingresses: readonly Ingress[], use: TokenUse, wish: RunWish): string | undefined {
  const found = ingresses.find(({ spec: { defaultBackend, rules = [] } }) =>
    [defaultBackend, ...rules.flatMap(({ http }) => http?.paths.map(({ backend }) => backend))].some(
      (backend) => backend?.service?.name === use.service.metadata.name,
    ),
  );
  if (found === undefined || flagOf(wish, '--trusted-proxy') !== undefined) return undefined;
  return `Requests come through ingress/${found.metadata.name}. Add the address range of its proxies to ${RUN}, for example --trusted-proxy=10.0.0.0/8.`;
}

function bytesOf(quantity: string): number {
  const [, number, unit = '', binary] = /^(.*?)([mkKMGTPE]?)(i?)$/.exec(quantity) ?? [];
  const power = unit === 'm' ? -1 : ' KMGTPE'.indexOf(unit.toUpperCase());
  return Number(number) * (binary ? 1024 : 1000) ** power;
}
