/** Refuses `--listen` without `--tls-key` for a server that terminates TLS itself, because the front would break every HTTPS request. */

import { isIPv6 } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { readListen } from '../../run/read-options.ts';
import { type AgentChoice, type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Machine } from '../../setup/machine.ts';
import type { Context } from '../../verb.ts';
import type { FoundUnit } from '../find/find-unit.ts';
import { fixOf } from '../find/target.ts';
import { checksToken, hasFront } from '../records/connection.ts';
import type { PortListener } from './evaluate-ports.ts';
import { portOf } from './wrapper/plan-ports.ts';

type Prober = Pick<Machine, 'inspectPort' | 'ownAddresses' | 'speaksTls'>;
type Subject = Pick<FoundUnit, 'options' | 'from'> & { readonly unit: Pick<FoundUnit['unit'], 'id' | 'properties'> };

const LOOPBACK_OF: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/**
 * Throws `unit_serves_tls` if `--listen` would read plain HTTP for a server that answers a TLS handshake.
 * `paths` are the files that the command names. Only the unit's own listeners get a handshake, so a stopped unit passes.
 */
export async function assertNoTlsServer(machine: Prober, subject: Subject, paths: readonly string[]): Promise<void> {
  const { id, properties } = subject.unit;
  const { ControlGroup = '', ContainerPID, ContainerAddress = '' } = properties;
  for (const port of listServerPorts(subject)) {
    const listeners = await machine.inspectPort(ControlGroup, port, ContainerPID);
    const hosts = isComposeUnit(id)
      ? listContainerHosts(listeners, ContainerAddress)
      : listHosts(listeners, machine.ownAddresses());
    const results = await Promise.all(hosts.map((host) => machine.speaksTls({ host, port })));
    if (results.includes(true)) throw tlsServerError(id, paths, port, subject.options);
  }
}

/**
 * Throws `run_backend_tls` if the command would keep a front with `--listen` that has found TLS at its server.
 * That front answers a handshake in place of the server, so `assertNoTlsServer` cannot tell.
 */
export async function assertNoTlsBehindFront(context: Context, setup: AgentSetup, subject: Subject): Promise<void> {
  const { from } = subject;
  if (from === undefined || !hasFront(from) || listServerPorts(subject).length === 0) return;
  const { tokenFiles = [] } = (await readStatus(context, setup.stateDir).catch(() => undefined)) ?? {};
  const file = tokenFiles.find(({ name, problem }) => name === from.name && problem === 'run_backend_tls');
  if (file !== undefined) throw new RollcallError('run_backend_tls', { cause: file.cause ?? from.unit });
}

/** Returns the refusal of `--listen` for a unit that serves TLS at `port`, with the command that connects it instead. */
export function tlsServerError(
  unit: string,
  paths: readonly string[],
  port: number,
  choice: AgentChoice = {},
): RollcallError {
  const command = formatFix(fixOf({ unit, paths }, choice));
  return new RollcallError('unit_serves_tls', {
    cause: `${unit} answers a TLS handshake at port ${port}`,
    hint: `${isComposeUnit(unit) ? 'Run' : "Add --tls-key with the server's private key file. Or run"} \`${command}\` on a terminal, without --listen or other flags. The command then asks for a request that tests the token, and whether the server accepts a second token. In a script, use --check and --secondary instead.`,
  });
}

/** Returns the ports at which the server itself may listen now. Returns none if Rollcall is to terminate TLS. */
function listServerPorts({ options, from }: Subject): number[] {
  const { listen, to = [], tlsCert, tlsKey, tlsIdentity } = options;
  if (listen === undefined || (tlsCert ?? tlsKey ?? tlsIdentity) !== undefined) return [];
  const wrapper = from?.isWrapped && checksToken(from) ? from : undefined;
  const current = listen.map((text) => {
    const { port } = readListen('--listen', text);
    // A wrapper with --listen answers at the public port itself, possibly with its own certificate.
    return wrapper?.ports.includes(port) ? portOf(wrapper.to[wrapper.ports.indexOf(port)] ?? '') : port;
  });
  // A Unix socket and `{port}` have no number.
  return [...new Set([...current, ...to.map(portOf)])].filter((port) => port > 0);
}

/** Returns the addresses that reach the unit's listeners. Behind one wildcard listener, nginx can serve TLS at only some. */
export function listHosts(listeners: readonly PortListener[], hostAddresses: readonly string[]): string[] {
  const hosts = listeners.flatMap(({ address, isOwn, options }) => {
    const loopback = LOOPBACK_OF[address];
    if (!isOwn || loopback === undefined) return isOwn ? [address] : [];
    return [loopback, ...hostAddresses.filter((one) => options?.takesBoth || isIPv6(one) === isIPv6(address))];
  });
  return [...new Set(hosts)].filter((host) => !listeners.some(({ address, isOwn }) => !isOwn && address === host));
}

/** Returns the container's address if its server listens there. The host cannot reach the container's loopback. */
function listContainerHosts(listeners: readonly PortListener[], container: string): string[] {
  const isReachable = listeners.some(
    ({ address, isOwn }) => isOwn && (address in LOOPBACK_OF || address === container),
  );
  return isReachable && container !== '' ? [container] : [];
}
