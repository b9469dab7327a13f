/** Finds the container of a server for the setup. It expects the variables and the socket of the official image. */
import { dirname } from 'node:path';
import { findComposeServer } from '../../adapters/compose-server.ts';
import { reachInside } from '../../adapters/container-root.ts';
import type { SetupRequest } from '../../issuer-setup.ts';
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
  const server = await findComposeServer(request, 'postgres');
  if (server === undefined) return undefined;
  const { unit, host, container, variables } = server;
  const variableOf = (name: string): string | undefined => variables.get(name) ?? variables.get(`${name}_FILE`);
  return {
    unit,
    defaults: { host, dbname: variableOf('POSTGRES_DB') ?? '' },
    admin: variableOf('POSTGRES_USER') ?? 'postgres',
    socketFolder(port) {
      const socket = reachInside(container.State.Pid, `/run/postgresql/.s.PGSQL.${port}`);
      return socket && dirname(socket);
    },
  };
}
