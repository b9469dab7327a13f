/**
 * Rewrites a pod so that its server starts through the wrapper, `rollcall run`, which checks the token of each request
 * and restarts the server with new versions. The admission webhook calls this for pods with the annotation
 * `rollcall/run`, whose parsed value is the `RunWish`. The result corresponds to deploy/kubernetes/run.yaml.
 *
 * An init container copies the Rollcall executable into an `emptyDir`, the token's Secret is mounted as a volume, and
 * the container's command, probes and port are changed to go through the wrapper.
 */
import { adaptProbes } from './adapt-probes.ts';
import { choosePort } from './find-port.ts';
import { findToken, type TokenUse } from './find-token.ts';
import type { Container, Pod, PodSpec, Surroundings } from './objects.ts';
import { findObstacle, findUnnamedProxy } from './obstacles.ts';
import { findRefusedProbe } from './port-sharing.ts';
import { flagOf, RUN, type RunSyntax, type RunWish, refuse } from './run-annotation.ts';

export interface Wrapper {
  /** The container image from which the init container copies Rollcall. */
  readonly image: string;
  /** The names of the image's pull secrets. If there are any, the pod's namespace must contain at least one. */
  readonly pullSecrets: readonly string[];
  readonly syntax: RunSyntax;
}

const FILES = 'rollcall';
const TOKENS = 'rollcall-secret';
const EXECUTABLE = `/${FILES}/rollcall`;
/** How long the wrapper may keep serving before it forwards the stop signal. This extends the pod's grace period. */
const LINGER_SECONDS = 20;
/**
 * The Cluster Autoscaler does not remove a node while a pod on it has an `emptyDir` that this annotation does not list.
 * It does not trim whitespace from the names in the list.
 */
const EVICTABLE = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

/** Returns whether a container of the pod already starts through the wrapper. */
export function isWrapped({ containers }: PodSpec): boolean {
  return containers.some(({ command }) => command?.includes(EXECUTABLE));
}

/** Returns the metadata with the wrapper's `emptyDir` marked as safe to evict for the Cluster Autoscaler. */
export function withEvictableVolume(metadata: Pod['metadata']): Pod['metadata'] {
  const listed = metadata.annotations?.[EVICTABLE]?.split(',').filter(Boolean) ?? [];
  const volumes = [...new Set([...listed, FILES])].join(',');
  return { ...metadata, annotations: { ...metadata.annotations, [EVICTABLE]: volumes } };
}

/**
 * Returns the pod's spec with the wrapper added to the one container that uses the token. Throws `pod_not_wrapped` with
 * advice if the pod cannot be wrapped, `adoption_invalid` if the adoption of its Secret is invalid, or the error for an
 * invalid flag in the annotation.
 */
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
    // With the container's resources and security context, the init container passes the same admission policies, and
    // adds nothing to the pod's share of a quota.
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

/**
 * Returns the container with the wrapper as its command. `listen` is the port on which the wrapper accepts requests.
 */
function wrapContainer(use: TokenUse, wish: RunWish, listen: number, syntax: RunSyntax): Container {
  const { container, port } = use;
  const { env = [], ports = [], volumeMounts = [] } = container;
  const flags = flagsOf(use, wish, listen);
  const args = programOf(use, wish);
  syntax.check(flags, args);
  // Variables that would keep an old token are set to be empty, which also overrides `envFrom`. A redefined variable
  // keeps its position in the list, because later variables may refer to it.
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

/** Returns the flags of `rollcall run`. Flags in the annotation override the defaults derived from the pod. */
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
    // With `--share-port`, health checks, metrics and other logins keep working without being listed as exempt.
    ...(wish.sharesPort ? ['--share-port'] : []),
    ...Object.entries(defaults).flatMap(([name, value]) => (value && !flagOf(wish, name) ? `${name}=${value}` : [])),
    ...wish.flags.filter((flag) => flag !== `--secret=${use.variable}`),
  ];
}

/**
 * Returns the command line that the wrapper starts. `$(VARIABLE)` for the token becomes `{rollcall:VARIABLE}`, which
 * the wrapper fills in at each start. Throws `pod_not_wrapped` if neither the container nor the annotation has a
 * command.
 */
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
