/** Finds the container of a server for the setup. It expects the variables and the socket of the official image. */
import { dirname } from 'node:path';
import { type Container, composeUnitOf, isRunning } from '@rollcall/core/internal/units';
import { postgresLoginOf } from '@rollcall/core/issuers';
import { reachInside } from '../../adapters/container-root.ts';
import { listContainers, listContainersOf } from '../../adapters/docker.ts';
import { chooseServer, variableOf } from '../../compose-server.ts';
import { SetupRefusal, type SetupRequest } from '../../issuer-setup.ts';
import type { PostgresSettings } from './settings.ts';

export interface ServerContainer {
  readonly unit: string;
  /** For a login that names neither. */
  readonly defaults: Readonly<Record<'host' | 'dbname', string>>;
  readonly admin: string;
  /** The folder of its socket, as this host sees it. */
  socketFolder(port: number): string | undefined;
}

export async function findContainer(request: SetupRequest<PostgresSettings>): Promise<ServerContainer | undefined> {
  const container = await chooseContainer(request);
  const unit = request.settings?.container ?? (container && composeUnitOf(container));
  if (unit === undefined) return undefined;
  if (container === undefined || !isRunning(container))
    throw new SetupRefusal(`${unit} does not run; start it with \`docker compose up -d\``);
  return {
    unit,
    defaults: { host: unit.slice(unit.indexOf('/') + 1), dbname: variableOf(container, 'POSTGRES_DB') ?? '' },
    admin: variableOf(container, 'POSTGRES_USER') ?? 'postgres',
    socketFolder(port) {
      const socket = reachInside(container.State.Pid, `/run/postgresql/.s.PGSQL.${port}`);
      return socket && dirname(socket);
    },
  };
}

async function chooseContainer({
  settings,
  credential,
  file,
}: SetupRequest<PostgresSettings>): Promise<Container | undefined> {
  if (settings !== undefined) return (await listContainersOf(settings.container ?? '')).find(isRunning);
  const login = postgresLoginOf(credential);
  // Most hosts have no engine, and only root may ask one.
  return login && chooseServer(await listContainers().catch(() => []), { ...login, file, program: 'postgres' });
}
