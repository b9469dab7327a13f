/** The images of database servers read their passwords only while the data folder is empty, so a restart changes nothing. */
import { basename } from 'node:path';
import { runsServerOfImage } from '@rollcall/core/internal/units';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import { formatSettings, type SeenContainer } from './containers.ts';

const SERVER = /^(?:postgres|mysqld|mariadbd)$/;
const INIT = /^(?:docker-init|podman-init|catatonit|tini|dumb-init)$/;
const OF_SERVER_IMAGE = ['PG_MAJOR', 'MYSQL_MAJOR', 'MARIADB_VERSION'];
const VARIABLE = 'environment.';
const PASSWORD = /^environment\.(?:POSTGRES|(?:MYSQL|MARIADB)(?:_ROOT)?)_PASSWORD(_FILE)?$/;
/** A client library reads these by itself, also long after the first start. */
const OF_CLIENT = ['PGPASSWORD', 'MYSQL_PWD'];
export const FIRST_SCRIPTS = '/docker-entrypoint-initdb.d';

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

/**
 * Returns the names of the variables with a password that a database server reads only at its first start: those of its
 * image, and those that its `scripts` for that start mention. One that its command or health check mentions stays in use.
 */
export function listFirstStartVariables(settings: SeenContainer['settings'], scripts: string): string[] {
  const isForFirstStart = (name: string): boolean =>
    PASSWORD.test(VARIABLE + name) ||
    (/PASS(?:WORD)?$/.test(name) && !OF_CLIENT.includes(name) && mentions(scripts, name));
  return [...settings.keys()]
    .flatMap((key) => (key.startsWith(VARIABLE) ? key.slice(VARIABLE.length) : []))
    .filter((name) => isForFirstStart(name) && !isReadAtEachStart(settings, name));
}

/** A shared `env_file` often gives the server the same password again, as in the URL for its clients. */
export function listUsedSettings(container: SeenContainer, tokensIn: (text: string) => ReadonlySet<unknown>): string[] {
  const { settings, firstScripts = '' } = container;
  if (!isDatabaseServer(container)) return [...settings.values()];
  const first = listFirstStartVariables(settings, firstScripts).map((name) => settings.get(VARIABLE + name));
  const passwords = tokensIn(first.join('\n'));
  const isUnused = (key: string, text: string): boolean =>
    key.startsWith(VARIABLE) &&
    !isReadAtEachStart(settings, key.slice(VARIABLE.length)) &&
    [...tokensIn(text)].every((token) => passwords.has(token));
  return [...settings].flatMap(([key, text]) => (isUnused(key, text) ? [] : text));
}

/** The image of PostgreSQL trusts its own container, so a health check there works with any password. */
function isReadAtEachStart(settings: SeenContainer['settings'], name: string): boolean {
  if (!/PASS(?:WORD)?$/.test(name) || name === 'POSTGRES_PASSWORD') return false;
  return mentions(formatSettings({ settings }, 'command', 'entrypoint', 'healthcheck'), name);
}

function mentions(script: string, name: string): boolean {
  return [...script.matchAll(/\$\{?(\w+)/g)].some(([, found]) => found === name);
}

/** `path` is inside the container. */
export function isOnlyForFirstStart(container: SeenContainer, path: string): boolean {
  const isPassword = [...container.settings].some(([key, text]) => text === path && PASSWORD.exec(key)?.[1]);
  return (isPassword || isWithin(path, FIRST_SCRIPTS)) && isDatabaseServer(container);
}
