/** Completes the flags of `rollcall run` for a unit. A front takes the same flags as a wrapper. */

import { RollcallError } from '@rollcall/core/errors';
import { isJob } from '@rollcall/core/internal/units';
import { isDaemon, type RunOptions, readKeyCommands, readService, readTimeout } from '../../../run/read-options.ts';
import { type AgentSetup, tokenFilesOf } from '../../../services/local-agent.ts';
import { usageError } from '../../../usage-error.ts';
import type { Context } from '../../../verb.ts';
import { serviceNameOf } from '../../records/unit-names.ts';
import type { UnitSurvey } from '../plan-places.ts';

/** Also applies the checks of `rollcall run`, which would otherwise fail only after the program has stopped. */
export function withDefaults({ unit, options, files }: UnitSurvey): RunOptions {
  const secret = options.secret ?? [...new Set(files.flatMap(({ secrets }) => secrets))].sort();
  if (secret.length === 0) throw new RollcallError('unit_secret_missing');
  if (options.listen && options.secret === undefined && secret.length > 1)
    throw usageError(
      'the unit uses several secrets, and --listen checks only one',
      `List all of them, starting with the secret to check: --secret ${secret.join(' ')}.`,
    );
  readTimeout('--drain-timeout', options.drainTimeout);
  if (isJob(unit.properties)) {
    if (isDaemon(options)) throw usageError(`${unit.id} is a job`, 'Leave out --restart, --listen and --hold.');
    return { ...options, secret };
  }
  const filled = {
    name: serviceNameOf(unit),
    ...options,
    secret,
    restart: (options.listen ?? options.hold) === undefined,
  };
  readService(filled, '');
  readKeyCommands(filled);
  return filled;
}

/** A proxy may still include the token file of a removed service, and the undo would delete it. */
export async function assertNameFree({ io }: Context, setup: AgentSetup, name: string): Promise<void> {
  const entries = await io.configFiles.list(`${setup.home}/tokens`);
  if (
    tokenFilesOf(setup).some((file) => file.name === name) ||
    (entries.includes(name) && !entries.includes(`${name}.run`))
  )
    throw usageError(`this host already has a service ${name}`, 'Choose another name with --name.');
}
