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
import { askForVariables, type ComposeConfig } from '../../compose/compose-config.ts';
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
  const read = async (extra?: string): Promise<ComposeConfig | undefined> => {
    const files = [...composeFilesOf(target.containers[0]).composeFiles, ...(extra ? ['-'] : [])];
    const command = [...compose, ...projectArguments(target, files), 'config', '--format', 'json', target.service];
    const output = await run(command, target, extra);
    return output && (JSON.parse(output.stdout) as ComposeConfig);
  };
  const config = await read();
  const extra = config && askForVariables(config, target.service);
  return extra === undefined ? config : read(extra);
}

export async function readProjectConfig(compose: Command, target: Target): Promise<ComposeConfig | undefined> {
  const output = await run(
    [...compose, ...projectArguments(target), '--profile', '*', 'config', '--format', 'json'],
    target,
  );
  return output && (JSON.parse(output.stdout) as ComposeConfig);
}

/** Whether `up` would leave the containers alone if the project had this one file. `undefined` if Compose fails. */
export async function isDeployed(compose: Command, target: Target, file: string): Promise<boolean | undefined> {
  const ask = (...words: string[]) => run([...compose, ...projectArguments(target, ['-']), ...words], target, file);
  const output = await ask('--dry-run', ...upArguments(target, '--no-start'));
  if (output === undefined) return undefined;
  if (changesNothing(output.stdout + output.stderr, target.containers.some(isRunning))) return true;
  // Older versions count `depends_on` as a setting, and `--no-deps` removes that.
  const hashes = await ask('--profile', '*', 'config', '--hash', '*');
  return (
    hashes !== undefined && hasConfigHash(target, hashes.stdout) && changesOnlyContainers(output.stdout + output.stderr)
  );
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
