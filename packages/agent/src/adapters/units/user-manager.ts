/**
 * Reaches the systemd of a user. `systemctl --user` runs as that user in a temporary unit, so root never parses what the
 * user's socket sends. `systemctl --user -M USER@` would need `dbus-user-session`, and opens a login session for each call.
 */
import { mkdir, readFile, readlink, rm } from 'node:fs/promises';
import {
  type Account,
  localNameOf,
  managerOf,
  type Properties,
  parseProperties,
  restrictUserProperties,
  runtimeDirectoryOf,
  stoppedUserProperties,
} from '@rollcall/core/internal/units';
import { invocationPathOf } from '@rollcall/run/internal/fronts';
import { causeOf } from '../../state/files-on-disk.ts';
import type { Processes, RunOptions, RunOutcome } from '../../token-files/ports.ts';
import { SYSTEMCTL } from '../../token-files/reload-program.ts';
import { findOwner } from '../system/user-accounts.ts';
import { newSideUnitName, runSideUnit } from './run-side-unit.ts';

type Limit = Pick<RunOptions, 'timeoutMs' | 'signal'>;

const TIMEOUT_MS = 30_000;
const MAX_OUTPUT_BYTES = 1_048_576;

export const userUnits: NonNullable<Processes['userUnits']> = { run: runUserSystemctl, show: showUserUnit };

/** Runs `systemctl --user` with this action on a user unit, and resolves to its outcome and output. Never rejects. */
export async function runUserSystemctl(
  action: readonly string[],
  unit: string,
  limit: Limit = { timeoutMs: TIMEOUT_MS, signal: new AbortController().signal },
): Promise<RunOutcome & { readonly output?: string }> {
  const owner = await findRunningOwner(unit);
  if (owner === undefined) return { kind: 'not_started', cause: 'the systemd user manager of its user is not running' };
  const name = newSideUnitName();
  // The output includes the unit's variables, so only root may open it.
  const directory = `/run/${name}`;
  const outputPath = `/run/${name}/output`;
  const command = [
    ...SYSTEMCTL,
    '--user',
    ...action,
    ...(action[0] === 'daemon-reload' ? [] : ['--', localNameOf(unit)]),
  ];
  const settings = [
    `User=${owner.uid}`,
    `Environment=XDG_RUNTIME_DIR=${runtimeDirectoryOf(owner)} TZ=UTC`,
    // The user can take over this process, and must not fill /run or delay its end.
    `LimitFSIZE=${MAX_OUTPUT_BYTES}`,
    `TimeoutStartSec=${Math.ceil((2 * limit.timeoutMs) / 1_000)}`,
    'KillSignal=SIGKILL',
    // Otherwise the journal would get three lines for each call.
    'LogLevelMax=notice',
    'StandardError=null',
  ];
  try {
    await mkdir(directory, 0o700);
    const outcome = await runSideUnit(name, { command, settings, outputPath, isPublic: true }, limit);
    return { ...outcome, output: await readFile(outputPath, 'utf8').catch(() => '') };
  } catch (error) {
    return { kind: 'not_started', cause: causeOf(error) };
  } finally {
    await rm(directory, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Resolves to the output of `systemctl --user` with this action on a user unit, or to `undefined` if it has failed. */
export async function userSystemctl(action: readonly string[], unit: string): Promise<string | undefined> {
  const outcome = await runUserSystemctl(action, unit);
  return outcome.kind === 'exited' && outcome.status === 0 ? outcome.output : undefined;
}

/** Resolves to the restricted properties of a user unit, or to `undefined` if its systemd runs and does not answer. */
export async function showUserUnit(unit: string): Promise<Properties | undefined> {
  // A directory service that does not answer must not make a running unit pass for a stopped one.
  const owner = findOwner(unit);
  if (owner === undefined) return undefined;
  const text = await userSystemctl(['show'], unit);
  if (text !== undefined) return restrictUserProperties(parseProperties(text), owner, localNameOf(unit));
  return (await findRunningOwner(unit)) === undefined ? stoppedUserProperties(unit) : undefined;
}

/** Resolves to the id of the present run of a user unit, or to an empty text. Starts no process. */
export async function readUserUnitChangeMarker(unit: string): Promise<string> {
  const owner = await findRunningOwner(unit);
  const link = owner && `${runtimeDirectoryOf(owner)}/systemd/units/invocation:${localNameOf(unit)}`;
  return link ? readlink(link).catch(() => '') : '';
}

async function findRunningOwner(unit: string): Promise<Account | undefined> {
  const owner = findOwner(unit);
  return owner && (await readlink(invocationPathOf(managerOf(owner))).catch(() => '')) ? owner : undefined;
}
