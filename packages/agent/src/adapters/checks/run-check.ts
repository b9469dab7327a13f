/** Runs the command of a check with one value, as the user of its program. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, chown, mkdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { isComposeUnit, type Properties, parseUserUnit } from '@rollcall/core/internal/units';
import type { CheckCommand } from '../../checks/check-ports.ts';
import { splitCheckedValue } from '../../checks/check-values.ts';
import { CHECK_PREFIX } from '../../scan/process-owners.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import type { RunOutcome } from '../../token-files/ports.ts';
import { SYSTEM_PATH } from '../../token-files/reload-program.ts';
import { formatEnvironmentFile } from '../../units/side-unit.ts';
import { systemAccounts } from '../system/system-accounts.ts';
import { runSafeCommand } from '../system/system-processes.ts';
import { runSideUnit } from '../units/run-side-unit.ts';
import { showUnit } from '../units/systemctl.ts';

/** Some clients, such as those for RADIUS, learn of a rejection only when their own retries have timed out. */
const TIMEOUT_MS = 30_000;

/** The user of the command. */
interface Account {
  readonly uid: number;
  /** Lines for the section `[Service]`. */
  readonly settings: readonly string[];
}

/**
 * Runs the command through the shell, with the value in `$SECRET` and in the file `$SECRET_FILE`. For a login, those
 * contain the password, and `$SECRET_USER` the user. Under systemd, it runs in a temporary unit. Elsewhere, it runs as
 * this process's user. Its output is discarded. Never rejects.
 */
export async function runCheck(check: CheckCommand, value: string, userAgent: string): Promise<RunOutcome> {
  const hasSystemd = process.getuid?.() === 0 && existsSync('/run/systemd/system');
  const name = `${CHECK_PREFIX}${randomBytes(12).toString('hex')}`;
  const directory = `${hasSystemd ? '/run' : tmpdir()}/${name}`;
  const { secret, user } = splitCheckedValue(value);
  const variables = {
    SECRET: secret,
    SECRET_USER: user,
    SECRET_FILE: `${directory}/secret`,
    ROLLCALL_USER_AGENT: userAgent,
    // curl reads .curlrc there, so that a front does not count the check as a caller.
    CURL_HOME: directory,
  };
  // The shell's own name marks the process, so that the search does not report the value in its environment.
  const command = ['/bin/sh', '-c', check.command, name];
  const limit = { timeoutMs: TIMEOUT_MS, signal: new AbortController().signal };
  try {
    const account = hasSystemd ? await findAccount(check) : undefined;
    await mkdir(directory, 0o700);
    await writePrivate(variables.SECRET_FILE, secret, account?.uid);
    await writePrivate(`${directory}/.curlrc`, `user-agent = "${userAgent}"\n`, account?.uid);
    if (account === undefined)
      return await runSafeCommand(command, { ...limit, environment: { ...variables, PATH: SYSTEM_PATH } });
    await writePrivate(`${directory}/variables`, formatEnvironmentFile(variables));
    await chmod(directory, 0o711);
    const settings = [
      ...account.settings,
      `EnvironmentFile=${directory}/variables`,
      // systemd cleans up even if this process is killed.
      `TimeoutStartSec=${(2 * TIMEOUT_MS) / 1_000}`,
      `ExecStopPost=+/bin/rm -rf ${directory}`,
    ];
    return await runSideUnit(name, { command, settings }, limit);
  } catch (error) {
    return { kind: 'not_started', cause: error instanceof UnknownAccount ? error.message : causeOf(error) };
  } finally {
    await rm(directory, { recursive: true, force: true }).catch(() => undefined);
  }
}

class UnknownAccount extends Error {}

async function writePrivate(path: string, text: string, uid?: number): Promise<void> {
  await writeFile(path, text, { mode: 0o400, flag: 'wx' });
  if (uid !== undefined) await chown(path, uid, -1);
}

/** The command gets the user and the groups of the unit, but not its sandbox, which may forbid other programs. */
async function findAccount({ unit, user }: CheckCommand): Promise<Account> {
  if (user !== undefined || unit === undefined || isComposeUnit(unit)) return accountOf({ User: user ?? '' });
  // The user of a user unit controls its settings, so only its name says who runs the command.
  const owner = parseUserUnit(unit)?.user;
  if (owner !== undefined) return accountOf({ User: owner });
  const properties = await showUnit(unit);
  if (properties?.['LoadState'] !== 'loaded') throw new UnknownAccount(`systemd does not know ${unit}`);
  return accountOf(properties);
}

async function accountOf({ User, Group, SupplementaryGroups, DynamicUser, UID = '' }: Properties): Promise<Account> {
  if (!User) return { uid: 0, settings: [] };
  const known = [UID, User].find((text) => /^\d+$/.test(text));
  const uid = known === undefined ? await systemAccounts.userId(User) : Number(known);
  if (uid === undefined) throw new UnknownAccount(`there is no user ${User}`);
  // Units with the same dynamic user name share its id.
  const values = { User, Group, SupplementaryGroups, DynamicUser };
  return { uid, settings: Object.entries(values).flatMap(([key, text]) => (text ? `${key}=${text}` : [])) };
}
