/**
 * Finds the Docker Compose program, and runs the commands that inspect a service without changing it. A `Target` is one
 * service of a project, with its containers. Compose's error messages may contain secrets, so they are never logged or
 * returned, and a failed command results in `undefined`.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { composeFilesOf, isRunning } from '@rollcall/core/internal/units';
import { runInContainer } from '@rollcall/platforms/internal/docker';
import {
  changesNothing,
  changesOnlyContainers,
  DOCKER_CONFIG,
  environmentOf,
  hasConfigHash,
  projectArguments,
  type Target,
  upArguments,
} from '../../compose/compose-commands.ts';
import { askForVariables, type ComposeConfig, formatProject, formatWithoutSsh } from '../../compose/compose-config.ts';
import { listConfigHashes } from '../../compose/config-hash.ts';
import type { Command } from '../../compose/replacement.ts';
import { SYSTEM_PATH } from '../../token-files/reload-program.ts';
import { findUnsafeProgram } from '../system/system-processes.ts';

const LIMITS = { timeout: 60_000, killSignal: 'SIGKILL', maxBuffer: 16 * 2 ** 20 } as const;

/**
 * Resolves to the path of the first program with this name in `SYSTEM_PATH` that no other user can replace, or to
 * `undefined` if there is none.
 */
export async function findProgram(name: string): Promise<string | undefined> {
  for (const path of SYSTEM_PATH.split(':').map((folder) => `${folder}/${name}`))
    if (existsSync(path) && (await findUnsafeProgram(path)) === undefined) return path;
  return undefined;
}

/**
 * Resolves to the command for `docker compose` or `docker-compose`, or to `undefined` if neither is usable. It looks
 * for the required flags in the help text, because some builds do not report their version.
 */
export async function findCompose(target: Target): Promise<Command | undefined> {
  for (const [name = '', ...rest] of [['docker', 'compose'], ['docker-compose']]) {
    const path = await findProgram(name);
    const help = path && (await run([path, ...rest, '--help'], target));
    if (path && help && ['--dry-run', '--progress'].every((flag) => help.stdout.includes(flag))) return [path, ...rest];
  }
  return undefined;
}

/**
 * Resolves to the output of `compose config` for the service. Resolves to `undefined` if Compose cannot read the
 * project's files, or if they do not define the service.
 */
export async function readConfig(compose: Command, target: Target): Promise<ComposeConfig | undefined> {
  const words = ['config', '--format', 'json', target.service];
  const config = await readJson(compose, target, words);
  const extra = config && askForVariables(config, target.service);
  return extra === undefined ? config : readJson(compose, target, words, [extra]);
}

/** Resolves to the settings of all services in all profiles, or `undefined` if Compose cannot read the project. */
export function readProjectConfig(compose: Command, target: Target): Promise<ComposeConfig | undefined> {
  return readJson(compose, target, ['--profile', '*', 'config', '--format', 'json']);
}

/**
 * Runs Compose with the arguments `words`, and parses its output. `overrides` are the contents of additional Compose
 * files. If the command fails, it tries once more without the services' `build.ssh` settings.
 */
async function readJson(
  compose: Command,
  target: Target,
  words: readonly string[],
  overrides: readonly string[] = [],
): Promise<ComposeConfig | undefined> {
  const ask = async (args: readonly string[], documents: readonly string[]): Promise<string | undefined> => {
    const files = [...composeFilesOf(target.containers[0]).composeFiles, ...(documents.length > 0 ? ['-'] : [])];
    const command = [...compose, ...projectArguments(target, files), ...args];
    return (await run(command, target, documents.join('\n---\n')))?.stdout;
  };
  const askWithoutSsh = async (): Promise<string | undefined> => {
    const services = await ask(['--profile', '*', 'config', '--services'], []);
    return services && ask(words, [formatWithoutSsh(services.trim().split('\n')), ...overrides]);
  };
  const json = (await ask(words, overrides)) ?? (await askWithoutSsh());
  return json ? (JSON.parse(json) as ComposeConfig) : undefined;
}

/**
 * Resolves to whether the service's containers were created from `config`, by any version of Compose. Resolves to
 * `undefined` if the dry run of `compose up` fails.
 */
export async function isDeployed(
  compose: Command,
  target: Target,
  config: ComposeConfig,
): Promise<boolean | undefined> {
  const file = formatProject(config);
  const ask = (...words: string[]) => run([...compose, ...projectArguments(target, ['-']), ...words], target, file);
  const output = await ask('--dry-run', ...upArguments(target, '--no-start'));
  if (output === undefined) return undefined;
  if (changesNothing(output.stdout + output.stderr, target.containers.some(isRunning))) return true;
  if (!changesOnlyContainers(output.stdout + output.stderr)) return false;
  // Compare the hashes, because Compose also recreates a container after its own upgrade or an identical rebuild.
  if (hasConfigHash(target, listConfigHashes(config.services?.[target.service] ?? {}))) return true;
  // Older versions include `depends_on` in the hash, but `--no-deps` removes it. So also ask for the project's hashes.
  const lines = (await ask('--profile', '*', 'config', '--hash', '*'))?.stdout.split('\n') ?? [];
  const prefix = `${target.service} `;
  return hasConfigHash(
    target,
    lines.flatMap((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : [])),
  );
}

/**
 * Resolves to the version of Compose that created the newest container. Resolves to `undefined` if that version is
 * unknown, or is the installed one.
 */
export async function findOtherVersion(compose: Command, target: Target): Promise<string | undefined> {
  const versionIn = (text = ''): string | undefined => /\d+\.\d+\.\d+/.exec(text)?.[0];
  const creator = versionIn(target.containers[0].Config.Labels?.['com.docker.compose.version']);
  const installed = creator && versionIn((await run([...compose, 'version', '--short'], target))?.stdout);
  return installed === creator ? undefined : creator;
}

/** Resolves to the default proxy settings in root's Docker configuration, or to `{}` if they cannot be read. */
export function readProxies(): Promise<Record<string, string>> {
  return readFile(`${DOCKER_CONFIG}/config.json`, 'utf8')
    .then((text) => (JSON.parse(text) as { proxies?: { default?: Record<string, string> } }).proxies?.default ?? {})
    .catch(() => ({}));
}

/**
 * Runs the health check of the newest container now, and resolves to true if it passes or if there is none. Docker's
 * own health status is too slow for this, because it changes only after several failures.
 */
export async function passesHealthCheck(target: Target): Promise<boolean> {
  const [{ Id, Config }] = target.containers;
  const [kind = 'NONE', ...words] = Config.Healthcheck?.Test ?? [];
  if (kind === 'NONE') return true;
  const command = kind === 'CMD' ? words : [...(Config.Shell ?? ['/bin/sh', '-c']), ...words];
  // The command may contain a secret, so send it through Docker's socket, and not as arguments of `docker exec`.
  return (await runInContainer(Id, command).catch(() => undefined)) === 0;
}

/** Runs a command with the service's Compose environment. Resolves to `undefined` if it fails or exceeds `LIMITS`. */
function run(
  [program = '', ...args]: Command,
  target: Target,
  input?: string,
): Promise<Record<'stdout' | 'stderr', string> | undefined> {
  return new Promise((resolve) => {
    const options = { ...LIMITS, cwd: '/', env: environmentOf(target) };
    const child = execFile(program, args, options, (error, stdout, stderr) =>
      resolve(error ? undefined : { stdout, stderr }),
    );
    child.stdin?.on('error', () => undefined).end(input);
  });
}
