/** Gives a pod what deploy/kubernetes/run.yaml has. */
import { adaptProbes } from './adapt-probes.ts';
import { choosePort } from './find-port.ts';
import { findToken, type TokenUse } from './find-token.ts';
import type { Container, Pod, PodSpec, Surroundings } from './objects.ts';
import { findObstacle, findUnnamedProxy } from './obstacles.ts';
import { findRefusedProbe } from './port-sharing.ts';
import { flagOf, RUN, type RunSyntax, type RunWish, refuse } from './run-annotation.ts';

export interface Wrapper {
  readonly image: string;
  /** The image needs one of these. */
  readonly pullSecrets: readonly string[];
  readonly syntax: RunSyntax;
}

const FILES = 'rollcall';
const TOKENS = 'rollcall-secret';
const EXECUTABLE = `/${FILES}/rollcall`;
/** How long the wrapper may serve before it passes on the signal to stop. */
const LINGER_SECONDS = 20;
/** The Cluster Autoscaler keeps the node of a pod with an `emptyDir` that this does not list. It does not trim the names. */
const EVICTABLE = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

export function isWrapped({ containers }: PodSpec): boolean {
  return containers.some(({ command }) => command?.includes(EXECUTABLE));
}

export function withEvictableVolume(metadata: Pod['metadata']): Pod['metadata'] {
  const listed = metadata.annotations?.[EVICTABLE]?.split(',').filter(Boolean) ?? [];
  const volumes = [...new Set([...listed, FILES])].join(',');
  return { ...metadata, annotations: { ...metadata.annotations, [EVICTABLE]: volumes } };
}

/** Throws `pod_not_wrapped`, `adoption_invalid`, or the error of a flag. */
export function wrapPod(
  pod: Pod,
  wish: RunWish,
  around: Surroundings,
  { image, pullSecrets, syntax }: Wrapper,
): PodSpec {
  const { spec } = pod;
  const use = findToken(pod, around, flagOf(wish, '--secret'));
  const obstacle =
    findObstacle(spec, use, wish, [FILES, TOKENS]) ??
    findRefusedProbe(use, wish) ??
    findUnnamedProxy(around.ingresses, use, wish);
  if (obstacle !== undefined) refuse(obstacle);
  const present = pullSecrets.filter((name) => around.secrets.some(({ metadata }) => metadata.name === name));
  if (present.length === 0 && pullSecrets.length > 0)
    refuse(`Copy the pull secret ${pullSecrets.join(' or ')} of Rollcall's image into this namespace.`);
  const pulledWith = new Set([...(spec.imagePullSecrets ?? []).map(({ name }) => name), ...present]);

  const wrapped = wrapContainer(use, wish, choosePort(pod, use, wish, around), syntax);
  const installer = {
    name: FILES,
    image,
    args: ['run', '--install', `/${FILES}`],
    // With these, it passes the same policies as the container, and adds nothing to the pod's share of a quota.
    resources: wrapped.resources,
    securityContext: wrapped.securityContext,
    volumeMounts: [{ name: FILES, mountPath: `/${FILES}` }],
  };
  const volumes = [
    { name: FILES, emptyDir: {} },
    { name: TOKENS, secret: { secretName: use.secret } },
  ];
  return {
    ...spec,
    initContainers: [installer, ...(spec.initContainers ?? [])],
    containers: spec.containers.map((one) => (one === use.container ? wrapped : one)),
    volumes: [...(spec.volumes ?? []), ...volumes],
    imagePullSecrets: [...pulledWith].map((name) => ({ name })),
    terminationGracePeriodSeconds: (spec.terminationGracePeriodSeconds ?? 30) + LINGER_SECONDS,
  };
}

function wrapContainer(use: TokenUse, wish: RunWish, listen: number, syntax: RunSyntax): Container {
  const { container, port } = use;
  const { env = [], ports = [], volumeMounts = [] } = container;
  const flags = flagsOf(use, wish, listen);
  const args = programOf(use, wish);
  syntax.check(flags, args);
  // An empty variable also overrides `envFrom`. A variable keeps its place, because later ones may refer to it.
  const variables = [...env, ...wish.variables, ...use.replaced.map((name) => ({ name }))];
  const mounts = [FILES, TOKENS].map((name) => ({ name, mountPath: `/${name}`, readOnly: true }));
  return {
    ...container,
    ...adaptProbes(use, wish, listen),
    command: [EXECUTABLE, 'run', ...flags, '--'],
    args,
    env: [...new Map(variables.map((one) => [one.name, one])).values()],
    ports: ports.map((one) =>
      one.containerPort === port && one.protocol !== 'UDP' ? { ...one, containerPort: listen } : one,
    ),
    volumeMounts: [...volumeMounts, ...mounts],
  };
}

function flagsOf(use: TokenUse, wish: RunWish, listen: number): string[] {
  const defaults = {
    '--listen': `:${listen}`,
    '--to': `:${use.port}`,
    '--ready-path': use.path,
    '--header': use.header,
  };
  return [
    `--secret=${use.variable}=/${TOKENS}/${use.sendKey}`,
    `--accept-file=/${TOKENS}/${use.acceptKey}`,
    // Health checks, metrics and other logins keep working, although nobody has listed them.
    ...(wish.sharesPort ? ['--share-port'] : []),
    ...Object.entries(defaults).flatMap(([name, value]) => (value && !flagOf(wish, name) ? `${name}=${value}` : [])),
    ...wish.flags.filter((flag) => flag !== `--secret=${use.variable}`),
  ];
}

function programOf({ container, variable }: TokenUse, { entrypoint }: RunWish): string[] {
  const { name, command = [], args = [] } = container;
  const start = entrypoint.length > 0 ? entrypoint : command;
  if (start.length === 0)
    refuse(
      `The container ${name} has no command. End ${RUN} with two dashes and its image's ENTRYPOINT${args.length > 0 ? '' : ' and CMD'}, as in "-- /bin/server". \`docker inspect IMAGE\` shows them.`,
    );
  // Kubernetes reads `$$` as an escaped dollar.
  const fill = (found: string): string => (found === `$(${variable})` ? `{rollcall:${variable}}` : found);
  return [...start, ...args].map((word) => word.replaceAll(/\$\$|\$\(\w+\)/g, fill));
}
