/**
 * Finds a Docker Compose service for `rollcall service connect`, and describes it in the same form as a systemd unit,
 * so that the later steps can treat both alike.
 */

import type { Target as ComposeTarget } from '@rollcall/agent/internal/compose';
import { RollcallError } from '@rollcall/core/errors';
import type { AgentSetup } from '../../../services/local-agent.ts';
import { usageError } from '../../../usage-error.ts';
import type { Context } from '../../../verb.ts';
import { type FoundUnit, findUnit, type Options } from '../find-unit.ts';
import type { Unit } from '../read-unit.ts';
import { readProperties } from '../unit-properties.ts';
import { findFilesOf } from './service-files.ts';

const NO_WRAPPER = 'Rollcall does not change the image, so it cannot start the program through `rollcall run`.';

/** The flags that a Compose service does not support, each with the hint of its error. */
const REFUSED: readonly (readonly [key: string, flag: string, hint: string])[] = [
  [
    'hold',
    '--hold',
    'Connections close when the container is replaced. Put a load balancer in front of two instances.',
  ],
  ['to', '--to', 'Leave out --to. The server keeps its port.'],
  ['tlsCert', '--tls-cert', NO_WRAPPER],
  ['tlsKey', '--tls-key', NO_WRAPPER],
  ['tlsIdentity', '--tls-identity', NO_WRAPPER],
  ['reencrypt', '--reencrypt', 'Re-encrypt the data yourself, as docs/reference/key-gate.md describes.'],
  ['verify', '--verify', 'Re-encrypt the data yourself, as docs/reference/key-gate.md describes.'],
];

export interface FoundService extends FoundUnit {
  readonly service: ComposeTarget;
}

/**
 * Returns the service with its secrets and files. Throws `compose_unknown` if Docker or the service is not found,
 * `compose_unusable` if the service is unhealthy or the agent has no suitable `docker` command, and `usage` for a flag
 * that Compose services do not support.
 */
export async function findService(
  context: Context,
  setup: AgentSetup,
  { id, paths, options }: { readonly id: string; readonly paths: readonly string[]; readonly options: Options },
): Promise<FoundService> {
  assertFlags(options);
  const { findProgram, findTarget } = await import('@rollcall/agent/internal/compose');
  const service = await findTarget(id).catch(() => {
    throw new RollcallError('compose_unknown', { hint: 'Start Docker. `docker ps` must work for root on this host.' });
  });
  if (service === undefined) throw new RollcallError('compose_unknown');
  if ((await findProgram('docker')) === undefined)
    throw new RollcallError('compose_unusable', {
      cause: 'the agent needs a `docker` command that only root can modify and that is not from a snap, and found none',
      hint: 'Install the `docker` command and Compose from packages, such as docker-ce-cli and docker-compose-plugin. You can keep the current Docker engine.',
    });
  if (service.containers.some(({ State }) => State.Status === 'running' && State.Health?.Status === 'unhealthy'))
    throw new RollcallError('compose_unusable', {
      cause: 'it fails its health check, which Rollcall needs to verify each restart',
      hint: 'Make the health check pass first.',
    });
  const unit: Unit = {
    ...{ id, properties: await readProperties(context, id), overriddenBy: undefined },
    ...{ commands: [], variables: new Map(), settings: [], unitFiles: [], environmentFiles: [] },
  };
  const wanted = { unit, paths, options: withOwnPorts(options, service) };
  return { ...(await findUnit(context, setup, wanted, findFilesOf(service))), service };
}

function assertFlags(options: Options): void {
  const [, flag, hint] = REFUSED.find(([key]) => key in options) ?? [];
  if (flag !== undefined) throw usageError(`${flag} is not supported for a Compose service`, hint);
  if (options.secret?.some((text) => text.includes('=')))
    throw usageError(
      '--secret VARIABLE=NAME is not supported for a Compose service',
      'Pass only the name of the secret. Rollcall finds the variables that contain it.',
    );
}

/**
 * Replaces published ports in `--listen` with the container's own ports. The front, the proxy that checks tokens, runs
 * in the container's network namespace.
 */
function withOwnPorts(options: Options, { containers: [{ NetworkSettings }] }: ComposeTarget): Options {
  const published = Object.entries(NetworkSettings.Ports ?? {}).filter(([own]) => own.endsWith('/tcp'));
  const listen = options.listen?.map((text) => {
    const port = /(?:^|:)(\d+)$/.exec(text)?.[1];
    const [own] =
      published.find(([one]) => one === `${port}/tcp`) ??
      published.find(([, hosts]) => hosts?.some(({ HostPort }) => HostPort === port)) ??
      [];
    return port === undefined ? text : `:${own?.replace('/tcp', '') ?? port}`;
  });
  return listen ? { ...options, listen } : options;
}
