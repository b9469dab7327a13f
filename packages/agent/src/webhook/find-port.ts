/** Finds the port at which callers reach a pod, and decides whether the program or the callers move. */
import { PROBE } from '../adoption/annotations.ts';
import { type Container, type Pod, type Service, type Surroundings, selects } from './objects.ts';
import { flagOf, RUN, type RunWish, refuse } from './run-annotation.ts';

export interface ServedPort {
  readonly container: Container;
  readonly port: number;
  readonly service: Service;
  /** It refuses a request without the token. */
  readonly path: string;
  readonly hasTls: boolean;
}

const WRAPPER_PORT = 7447;

/** `probe` is the Secret's `rollcall/probe`. `undefined`: it does not lead to this pod. */
export function findPort(pod: Pod, probe: string, services: readonly Service[]): ServedPort | undefined {
  const [, scheme, name, portName, path = '/'] = PROBE.exec(probe) ?? [];
  const service = servicesOf(pod, services).find(({ metadata }) => metadata.name === name);
  if (service === undefined) return undefined;
  const { ports = [] } = service.spec;
  const [only, another] = ports.filter((one) => portName === undefined || portName === `:${one.name}`);
  if (only === undefined || another !== undefined)
    refuse(`Specify one port of service/${name} in the Secret's annotation: rollcall/probe=${name}:PORT_NAME${path}`);
  const found = { service, path, hasTls: scheme === 'https' };
  for (const container of pod.spec.containers) {
    const declared = container.ports?.find((one) => [one.name, one.containerPort].includes(only.targetPort));
    if (declared !== undefined) return { ...found, container, port: declared.containerPort };
  }
  const [container, second] = pod.spec.containers;
  if (container && !second && typeof only.targetPort === 'number')
    return { ...found, container, port: only.targetPort };
  return refuse(`List the port ${only.targetPort} of service/${name} under the container's ports.`);
}

/** Returns the wrapper's port. It is the declared one if `--to` says that the program has left that. */
export function choosePort(pod: Pod, served: ServedPort, wish: RunWish, around: Surroundings): number {
  const { port } = served;
  const portOf = (flag: string): number => Number(flagOf(wish, flag)?.split(':').at(-1));
  const hasMoved = flagOf(wish, '--to') !== undefined && portOf('--to') !== port;
  const listen = portOf('--listen') || (hasMoved ? port : WRAPPER_PORT);
  if (listen === port) return listen;
  const containers = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])];
  if (containers.some(({ ports }) => ports?.some(({ containerPort }) => containerPort === listen)))
    refuse(`The pod already uses port ${listen}. Choose a free port for the wrapper in ${RUN}: --listen=:PORT.`);
  const bound = findBoundToNumber(pod, served, listen, around);
  if (bound === undefined) return listen;
  return refuse(
    `${bound} depends on the port number ${port}, so the wrapper must listen there. Move the program to another port with its own variable, for example with ${RUN}: "PORT=${WRAPPER_PORT} --to=:${WRAPPER_PORT}".`,
  );
}

/** Names what would not follow the port's name to another number. */
function findBoundToNumber(
  pod: Pod,
  { service, port }: ServedPort,
  listen: number,
  { services, policies }: Surroundings,
): string | undefined {
  if (service.spec.clusterIP === 'None') return `The headless service/${service.metadata.name}`;
  const numeric = servicesOf(pod, services).find(({ spec }) => spec.ports?.some((one) => one.targetPort === port));
  if (numeric !== undefined) return `The targetPort of service/${numeric.metadata.name}`;
  const closed = policies.find(
    ({ spec }) =>
      selects(spec.podSelector, pod.metadata.labels) &&
      spec.ingress?.some(({ ports = [] }) => {
        const admits = (number: number): boolean =>
          ports.some(({ port: first, endPort = first }) => Number(first) <= number && number <= Number(endPort));
        return admits(port) && !admits(listen);
      }),
  );
  return closed && `networkpolicy/${closed.metadata.name}`;
}

function servicesOf({ metadata }: Pod, services: readonly Service[]): Service[] {
  return services.filter(({ spec }) => spec.selector && selects({ matchLabels: spec.selector }, metadata.labels));
}
