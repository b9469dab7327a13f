/** Runs an operator's shell command with secret values in its variables, and in private files that exist only for that run. */
import { existsSync } from 'node:fs';
import { chmod, chown, mkdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Properties } from '@rollcall/core/internal/units';
import { causeOf } from '../../state/files-on-disk.ts';
import type { RunOutcome } from '../../token-files/ports.ts';
import { SYSTEM_PATH } from '../../token-files/reload-program.ts';
import { formatEnvironmentFile } from '../../units/side-unit.ts';
import { systemAccounts } from '../system/system-accounts.ts';
import { runSafeCommand } from '../system/system-processes.ts';
import { runSideUnit } from '../units/run-side-unit.ts';

/** The user of a command. */
export interface Account {
  readonly uid: number;
  /** Lines for the section `[Service]`. */
  readonly settings: readonly string[];
}

export interface CommandWithValues {
  /** Of its unit and its directory. It must begin with `CHECK_PREFIX`. */
  readonly name: string;
  readonly script: string;
  readonly variables: Readonly<Record<string, string>>;
  /** The content of each file in `directoryOf(name)`. */
  readonly files: Readonly<Record<string, string>>;
  /** Called only under systemd. It may throw `UnknownAccount`. */
  readonly findAccount: () => Promise<Account>;
  readonly timeoutMs: number;
}

export class UnknownAccount extends Error {}

/** Returns whether commands run in temporary units. */
export function usesSystemd(): boolean {
  return process.getuid?.() === 0 && existsSync('/run/systemd/system');
}

export function directoryOf(name: string): string {
  return `${usesSystemd() ? '/run' : tmpdir()}/${name}`;
}

/** Runs the command in a temporary unit, or without systemd as this process's user. Discards its output. Never rejects. */
export async function runWithValues(given: CommandWithValues): Promise<RunOutcome> {
  const { name, script, variables, files, timeoutMs } = given;
  const directory = directoryOf(name);
  // The shell's own name marks the process, so that the search does not report the value in its environment.
  const command = ['/bin/sh', '-c', script, name];
  const limit = { timeoutMs, signal: new AbortController().signal };
  try {
    const account = usesSystemd() ? await given.findAccount() : undefined;
    await mkdir(directory, 0o700);
    for (const [file, text] of Object.entries(files)) await writePrivate(`${directory}/${file}`, text, account?.uid);
    if (account === undefined)
      return await runSafeCommand(command, { ...limit, environment: { ...variables, PATH: SYSTEM_PATH } });
    await writePrivate(`${directory}/variables`, formatEnvironmentFile(variables));
    await chmod(directory, 0o711);
    const settings = [
      ...account.settings,
      `EnvironmentFile=${directory}/variables`,
      // systemd cleans up even if this process is killed.
      `TimeoutStartSec=${(2 * timeoutMs) / 1_000}`,
      `ExecStopPost=+/bin/rm -rf ${directory}`,
    ];
    return await runSideUnit(name, { command, settings }, limit);
  } catch (error) {
    return { kind: 'not_started', cause: error instanceof UnknownAccount ? error.message : causeOf(error) };
  } finally {
    await rm(directory, { recursive: true, force: true }).catch(() => undefined);
  }
}

async function writePrivate(path: string, text: string, uid?: number): Promise<void> {
  await writeFile(path, text, { mode: 0o400, flag: 'wx' });
  if (uid !== undefined) await chown(path, uid, -1);
}

/** Returns the user and the groups in the properties of a unit. Throws `UnknownAccount`. */
export async function accountOf(properties: Properties): Promise<Account> {
  const { User, Group, SupplementaryGroups, DynamicUser, UID = '' } = properties;
  if (!User) return { uid: 0, settings: [] };
  const known = [UID, User].find((text) => /^\d+$/.test(text));
  const uid = known === undefined ? await systemAccounts.userId(User) : Number(known);
  if (uid === undefined) throw new UnknownAccount(`there is no user ${User}`);
  // Units with the same dynamic user name share its id.
  const values = { User, Group, SupplementaryGroups, DynamicUser };
  return { uid, settings: Object.entries(values).flatMap(([key, text]) => (text ? `${key}=${text}` : [])) };
}
