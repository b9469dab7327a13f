/** Runs a set command, and finds out whether one is still running. */
import { readdir, readFile, rm } from 'node:fs/promises';
import { parseUserUnit } from '@rollcall/core/internal/units';
import { splitCheckedValue } from '../../checks/check-values.ts';
import { SET_COMMAND_TIMEOUT_MS, type SetCommandRun } from '../../checks/set-command/set-command-ports.ts';
import { CHECK_PREFIX } from '../../scan/process-owners.ts';
import type { RunOutcome } from '../../token-files/ports.ts';
import { removeSideUnit } from '../units/run-side-unit.ts';
import { showUnit } from '../units/systemctl.ts';
import { type Account, accountOf, directoryOf, runWithValues, usesSystemd } from './run-with-values.ts';

/** The search ignores the processes of a check, and so also these. */
const nameOf = (id: string): string => `${CHECK_PREFIX}set-${id}`;

/**
 * Runs the command through the shell, with the variables of a check, and with the present value in `$OLD_SECRET` and in the
 * file `$OLD_SECRET_FILE`. Under systemd, it runs as root, or as the owner of a user unit. Never rejects.
 */
export function runSetCommand({ id, command, unit, value, oldValue }: SetCommandRun): Promise<RunOutcome> {
  const name = nameOf(id);
  const directory = directoryOf(name);
  const { secret, user } = splitCheckedValue(value);
  const oldSecret = splitCheckedValue(oldValue).secret;
  return runWithValues({
    name,
    // Without a unit, only the shell's name identifies the run, so the shell must not replace itself with its last command.
    script: usesSystemd() ? command : `${command}\nexit`,
    variables: {
      ...{ SECRET: secret, SECRET_USER: user, SECRET_FILE: `${directory}/secret` },
      ...{ OLD_SECRET: oldSecret, OLD_SECRET_FILE: `${directory}/old-secret` },
    },
    files: { secret, 'old-secret': oldSecret },
    findAccount: () => findAccount(unit),
    timeoutMs: SET_COMMAND_TIMEOUT_MS,
  });
}

async function findAccount(unit: string | undefined): Promise<Account> {
  // With User=, systemd also sets $HOME, in which many administration tools look for their credentials.
  const { uid, settings } = await accountOf({ User: parseUserUnit(unit ?? '')?.user ?? '0' });
  return { uid, settings: [...settings, 'TimeoutStopSec=5'] };
}

/** Resolves to `true` if no process of the run remains, and then removes what a crash of the agent has left. Never rejects. */
export async function hasSetCommandExited(id: string): Promise<boolean> {
  const name = nameOf(id);
  try {
    if (!(await (usesSystemd() ? hasUnitExited(name) : hasShellExited(name)))) return false;
  } catch {
    return false;
  }
  await rm(directoryOf(name), { recursive: true, force: true }).catch(() => undefined);
  return true;
}

async function hasUnitExited(name: string): Promise<boolean> {
  const { ActiveState = '', LoadState, Job } = (await showUnit(`${name}.service`)) ?? {};
  if (!['inactive', 'failed'].includes(ActiveState) || Job) return false;
  if (LoadState !== 'not-found') await removeSideUnit(name);
  return true;
}

async function hasShellExited(name: string): Promise<boolean> {
  for (const pid of (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry))) {
    const args = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (args.split('\0')[3] === name) return false;
  }
  return true;
}
