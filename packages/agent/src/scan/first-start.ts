/** The images of database servers read their passwords only while the data folder is empty, so a restart changes nothing. */
import { basename } from 'node:path';
import { runsServerOfImage } from '@rollcall/core/internal/units';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import { formatSettings, type SeenContainer } from './containers.ts';

const SERVER = /^(?:postgres|mysqld|mariadbd)$/;
const INIT = /^(?:docker-init|podman-init|catatonit|tini|dumb-init)$/;
const OF_SERVER_IMAGE = ['PG_MAJOR', 'MYSQL_MAJOR', 'MARIADB_VERSION'];
const PASSWORD = /^environment\.(?:POSTGRES|(?:MYSQL|MARIADB)(?:_ROOT)?)_PASSWORD(_FILE)?$/;
const FIRST_SCRIPTS = '/docker-entrypoint-initdb.d';

/** Clients have the same variables, and some also the same image. So this goes by the program. */
export function isDatabaseServer(container: SeenContainer): boolean {
  const { pid, members, settings } = container;
  const first = members.find((one) => one.pid === pid);
  const main = first && INIT.test(first.name) ? members.find(({ parent }) => parent === pid) : first;
  const [entrypoint = '', command = ''] = ['entrypoint', 'command'].map(
    (part) => formatSettings(container, part).split('\n')[0],
  );
  if ([main?.name ?? '', command, entrypoint].some((program) => SERVER.test(basename(program)))) return true;
  const isServerImage = OF_SERVER_IMAGE.some((name) => settings.has(`environment.${name}`));
  return isServerImage && runsServerOfImage(entrypoint, command);
}

/** A shared `env_file` often gives the server the same password again, as in the URL for its clients. */
export function listUsedSettings(container: SeenContainer, tokensIn: (text: string) => ReadonlySet<unknown>): string[] {
  const all = [...container.settings];
  if (!isDatabaseServer(container)) return all.map(([, text]) => text);
  const passwords = tokensIn(all.flatMap(([key, text]) => (PASSWORD.test(key) ? text : [])).join('\n'));
  const isUnused = (key: string, text: string): boolean =>
    key.startsWith('environment.') && [...tokensIn(text)].every((token) => passwords.has(token));
  return all.flatMap(([key, text]) => (isUnused(key, text) ? [] : text));
}

/** `path` is inside the container. */
export function isOnlyForFirstStart(container: SeenContainer, path: string): boolean {
  const isPassword = [...container.settings].some(([key, text]) => text === path && PASSWORD.exec(key)?.[1]);
  return (isPassword || isWithin(path, FIRST_SCRIPTS)) && isDatabaseServer(container);
}
