/** Runs the command of a check with one value, as the user of its program. */
import { randomBytes } from 'node:crypto';
import { isComposeUnit, parseUserUnit } from '@rollcall/core/internal/units';
import type { CheckCommand } from '../../checks/check-ports.ts';
import { splitCheckedValue } from '../../checks/check-values.ts';
import { CHECK_PREFIX } from '../../scan/process-owners.ts';
import type { RunOutcome } from '../../token-files/ports.ts';
import { showUnit } from '../units/systemctl.ts';
import { type Account, accountOf, directoryOf, runWithValues, UnknownAccount } from './run-with-values.ts';

/** Some clients, such as those for RADIUS, learn of a rejection only when their own retries have timed out. */
const TIMEOUT_MS = 30_000;

/**
 * Runs the command through the shell, with the value in `$SECRET` and in the file `$SECRET_FILE`. For a login, those
 * contain the password, and `$SECRET_USER` the user. Under systemd, it runs in a temporary unit. Elsewhere, it runs as
 * this process's user. Its output is discarded. Never rejects.
 */
export async function runCheck(check: CheckCommand, value: string, userAgent: string): Promise<RunOutcome> {
  const name = `${CHECK_PREFIX}${randomBytes(12).toString('hex')}`;
  const directory = directoryOf(name);
  const { secret, user } = splitCheckedValue(value);
  return runWithValues({
    name,
    script: check.command,
    variables: {
      SECRET: secret,
      SECRET_USER: user,
      SECRET_FILE: `${directory}/secret`,
      ROLLCALL_USER_AGENT: userAgent,
      // curl reads .curlrc there, so that a front does not count the check as a caller.
      CURL_HOME: directory,
    },
    files: { secret, '.curlrc': `user-agent = "${userAgent}"\n` },
    findAccount: () => findAccount(check),
    timeoutMs: TIMEOUT_MS,
  });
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
