/** A wrapped program gets every request from loopback. A pod that does not share its port keeps strangers away from it. */
import { isAtPort } from './adapt-probes.ts';
import type { ServedPort } from './find-port.ts';
import { NO_SHARING, RUN, type RunWish } from './run-annotation.ts';

const GRPC_HEALTH = '/grpc.health.v1.Health/Check';

/** The API server may cut a warning after 256 characters. */
export function describeLoopback({ sharesPort }: RunWish): string {
  return sharesPort
    ? `Every caller reaches the program from 127.0.0.1, even a caller without the token. If the program trusts that address for any path, add ${NO_SHARING} to ${RUN}.`
    : 'Callers with the token, and all callers of an --exempt-path, reach the program from 127.0.0.1.';
}

/** The kubelet has no token, so the wrapper would refuse its probes and hooks. */
export function findRefusedProbe(served: ServedPort, { sharesPort, flags }: RunWish): string | undefined {
  if (sharesPort) return undefined;
  const { startupProbe, readinessProbe, livenessProbe, lifecycle } = served.container;
  const probed = [startupProbe, readinessProbe, livenessProbe].flatMap((probe) => {
    if (isAtPort(probe?.httpGet, served)) return probe.httpGet.path ?? '/';
    return isAtPort(probe?.grpc, served) ? GRPC_HEALTH : [];
  });
  const hooked = [lifecycle?.postStart?.httpGet, lifecycle?.preStop?.httpGet]
    .filter((get) => isAtPort(get, served))
    .map(({ path = '/' }) => path);
  const missing = [...probed, ...hooked]
    .map((path) => `--exempt-path=${path.replace(/\?.*/s, '').replace(/^\/?/, '/')}`)
    .filter((flag) => !flags.includes(flag));
  if (missing.length === 0) return undefined;
  return `With ${NO_SHARING}, the wrapper would reject the kubelet's requests. Add ${[...new Set(missing)].join(' ')} to ${RUN}.`;
}
