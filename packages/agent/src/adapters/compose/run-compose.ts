/** Finds Compose, and asks it about a service. Its messages may have secrets, so none of them leaves this file. */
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

/** Only one that no other user can replace. */
export async function findProgram(name: string): Promise<string | undefined> {
  for (const path of SYSTEM_PATH.split(':').map((folder) => `${folder}/${name}`))
    if (existsSync(path) && (await findUnsafeProgram(path)) === undefined) return path;
  return undefined;
}

/** Some builds do not know their version, so this asks for what Rollcall needs. */
export async function findCompose(target: Target): Promise<Command | undefined> {
  for (const [name = '', ...rest] of [['docker', 'compose'], ['docker-compose']]) {
    const path = await findProgram(name);
    const help = path && (await run([path, ...rest, '--help'], target));
    if (path && help && ['--dry-run', '--progress'].every((flag) => help.stdout.includes(flag))) return [path, ...rest];
  }
  return undefined;
}

/** `undefined` if Compose cannot read the project's files, or they lack the service. */
export async function readConfig(compose: Command, target: Target): Promise<ComposeConfig | undefined> {
  const words = ['config', '--format', 'json', target.service];
  const config = await readJson(compose, target, words);
  const extra = config && askForVariables(config, target.service);
  return extra === undefined ? config : readJson(compose, target, words, [extra]);
}

/** Resolves to the settings of all services in all profiles, or `undefined` if Compose cannot read the project's files. */
export function readProjectConfig(compose: Command, target: Target): Promise<ComposeConfig | undefined> {
  return readJson(compose, target, ['--profile', '*', 'config', '--format', 'json']);
}

/** `overrides` are the contents of further Compose files. */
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

/** Resolves to whether the containers were created from this project, by any version of Compose. `undefined` if Compose fails. */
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
  // Compose also recreates a container after its own upgrade or an identical rebuild.
  if (hasConfigHash(target, listConfigHashes(config.services?.[target.service] ?? {}))) return true;
  // Older versions count `depends_on` as a setting, and `--no-deps` removes that.
  const lines = (await ask('--profile', '*', 'config', '--hash', '*'))?.stdout.split('\n') ?? [];
  const prefix = `${target.service} `;
  return hasConfigHash(
    target,
    lines.flatMap((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : [])),
  );
}

/** Resolves to the version that has created the containers, if that is known and is not the installed one. */
export async function findOtherVersion(compose: Command, target: Target): Promise<string | undefined> {
  const versionIn = (text = ''): string | undefined => /\d+\.\d+\.\d+/.exec(text)?.[0];
  const creator = versionIn(target.containers[0].Config.Labels?.['com.docker.compose.version']);
  const installed = creator && versionIn((await run([...compose, 'version', '--short'], target))?.stdout);
  return installed === creator ? undefined : creator;
}

export function readProxies(): Promise<Record<string, string>> {
  return readFile(`${DOCKER_CONFIG}/config.json`, 'utf8')
    .then((text) => (JSON.parse(text) as { proxies?: { default?: Record<string, string> } }).proxies?.default ?? {})
    .catch(() => ({}));
}

/** Runs the check now. The engine's own verdict changes only after several failures. */
export async function passesHealthCheck(target: Target): Promise<boolean> {
  const [{ Id, Config }] = target.containers;
  const [kind = 'NONE', ...words] = Config.Healthcheck?.Test ?? [];
  if (kind === 'NONE') return true;
  const command = kind === 'CMD' ? words : [...(Config.Shell ?? ['/bin/sh', '-c']), ...words];
  // The command may have a secret, so it goes through the socket, and not into the arguments of `docker exec`.
  return (await runInContainer(Id, command).catch(() => undefined)) === 0;
}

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
