/**
 * Runs a command in a "side unit": a temporary systemd service that exists only for that run. This lets a command run
 * outside the agent's sandbox, either as root or with the user and settings of another service.
 *
 * It writes the unit file itself, because `systemd-run` would need D-Bus to wait for the command, and accepts only some
 * of a service's settings.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, globSync, readdirSync, realpathSync } from 'node:fs';
import { chmod, chown, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatCommand, isUserUnit, toWord, unitFilesOf } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';
import type { RunOptions, RunOutcome } from '../../token-files/ports.ts';
import { SYSTEMCTL } from '../../token-files/reload-program.ts';
import { formatEnvironmentFile, formatSideUnit, type SideCommand, type Substitute } from '../../units/side-unit.ts';
import type { KeyCommand } from '../../units/unit-ports.ts';
import { findUnsafeProgram, runSafeCommand } from '../system/system-processes.ts';
import { ENVIRONMENT, showUnit, systemctl } from './systemctl.ts';

const UNITS = '/run/systemd/system';
/** The longest time that a timer of Node can wait. */
const NO_LIMIT_MS = 2 ** 31 - 1;

/** Runs a command with `runAsRoot` if the agent is a systemd service that runs as root, and otherwise directly. */
export async function runAsUnit(command: readonly string[], options: RunOptions): Promise<RunOutcome> {
  const isService = process.env['INVOCATION_ID'] !== undefined && process.getuid?.() === 0 && existsSync(UNITS);
  return isService ? runAsRoot(command, options) : runSafeCommand(command, options);
}

/**
 * Runs a command in a temporary unit with all of root's privileges. Its environment contains only the given variables
 * and those that systemd sets. Resolves to `not_started` if another user could replace the program.
 */
export async function runAsRoot(command: readonly string[], options: RunOptions): Promise<RunOutcome> {
  const cause = await findUnsafeProgram(command[0] ?? '');
  if (cause !== undefined) return { kind: 'not_started', cause };
  const words = Object.entries(options.environment).map((pair) => toWord(pair.join('='), ':'));
  // With `KillMode=process`, a daemon that the command starts keeps running after the command exits.
  const settings = [`Environment=${formatCommand({ prefix: '', words })}`, 'KillMode=process'];
  return runSideUnit(newSideUnitName(), { command, settings }, options);
}

/**
 * Runs a shell script in a temporary unit with the settings of the service `given.unit`, in which the files in
 * `given.contents` appear with that content. Only `signal` limits its time. Resolves to the exit status, or to
 * `undefined` if the script was killed or could not start, or if the service is a user unit or is not loaded.
 */
export async function runBeside(given: KeyCommand, signal: AbortSignal): Promise<number | undefined> {
  const { unit, script, contents, variables, isLogged } = given;
  // The temporary unit copies the service's settings, and a user's settings must never apply to a system unit.
  if (isUserUnit(unit)) return undefined;
  const properties = await showUnit(unit);
  if (properties?.['LoadState'] !== 'loaded') return undefined;
  const name = newSideUnitName();
  const directory = `/run/${name}`;
  await mkdir(directory, 0o700);
  try {
    const substitutes: Substitute[] = [];
    for (const [path, content] of contents)
      substitutes.push({ path, copy: await writeLike(path, `${directory}/${substitutes.length}`, content) });
    await writeFile(`${directory}/variables`, formatEnvironmentFile(variables ?? {}));
    const settings = [`EnvironmentFile=${directory}/variables`];
    const read = async (path: string): Promise<string> =>
      Buffer.from(contents.get(path) ?? (await readFile(path))).toString();
    const model = { properties, resolve, listFiles, texts: await Promise.all(unitFilesOf(properties).map(read)) };
    const side = { command: ['/bin/sh', '-c', script], model, substitutes, settings, isLogged };
    const outcome = await runSideUnit(name, side, { timeoutMs: NO_LIMIT_MS, signal });
    return outcome.kind === 'exited' ? outcome.status : undefined;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Returns the real paths that match a glob, or the pattern itself if none does. */
function resolve(pattern: string): string[] {
  const found = globSync(pattern).sort();
  return found.length === 0 ? [pattern] : found.map((path) => attempt(() => realpathSync(path)) ?? path);
}

/** Lists the file at `path`, or all files below it. Like systemd, it ignores the symbolic links in a directory. */
function listFiles(path: string): string[] {
  const entries = attempt(() => readdirSync(path, { recursive: true, withFileTypes: true }));
  if (entries === undefined) return existsSync(path) ? [path] : [];
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
}

/** Returns an unused name for a temporary unit. */
export function newSideUnitName(): string {
  return `rollcall-command-${randomBytes(6).toString('hex')}`;
}

/** Writes `content` to `path` with the owner and mode of the file `model`, and resolves to `path`. */
async function writeLike(model: string, path: string, content: Uint8Array): Promise<string> {
  const { uid, gid, mode } = await stat(model);
  await writeFile(path, content, { mode: 0o600 });
  await chown(path, uid, gid);
  await chmod(path, mode & 0o777);
  return path;
}

/**
 * Runs the command in the temporary unit `NAME.service`, resolves to how it ended, and removes the unit afterward.
 * Stops the unit on a timeout or an abort. Rejects if the unit file cannot be written.
 */
export async function runSideUnit(
  name: string,
  side: SideCommand,
  { timeoutMs, signal }: Pick<RunOptions, 'timeoutMs' | 'signal'>,
): Promise<RunOutcome> {
  const unit = `${name}.service`;
  await writeFile(`${UNITS}/${unit}`, formatSideUnit(side), { mode: 0o600 });
  try {
    if (side.isPublic) await chmod(`${UNITS}/${unit}`, 0o644);
    const outcome = await runSafeCommand([...SYSTEMCTL, 'start', unit], {
      environment: ENVIRONMENT,
      timeoutMs,
      signal,
    });
    if (outcome.kind !== 'exited') await systemctl(['stop'], unit);
    if (outcome.kind !== 'exited' || outcome.status === 0) return outcome;
    return outcomeOf((await showUnit(unit)) ?? {});
  } finally {
    await removeSideUnit(name);
  }
}

/** Deletes the temporary unit `NAME.service`, and makes systemd forget its failure. */
export async function removeSideUnit(name: string): Promise<void> {
  await rm(`${UNITS}/${name}.service`, { force: true });
  await systemctl(['reset-failed'], `${name}.service`);
}

/**
 * Derives the outcome from the properties of a failed unit. `ExecMainCode` is 1 for an exit, and 2 or 3 for a signal.
 * systemd itself exits with 200 to 245 if it cannot set up the command's user, directory or sandbox.
 */
function outcomeOf({ ExecMainCode, ExecMainStatus, Result = 'unknown' }: Readonly<Record<string, string>>): RunOutcome {
  const status = Number(ExecMainStatus);
  if (ExecMainCode === '2' || ExecMainCode === '3') return { kind: 'killed' };
  const hasCommandExited = ExecMainCode === '1' && (status < 200 || status > 245);
  return hasCommandExited
    ? { kind: 'exited', status }
    : { kind: 'not_started', cause: `systemd could not start it (${Result}, status ${status})` };
}
