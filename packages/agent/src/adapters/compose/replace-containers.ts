/** Lets systemd run the commands that restart a Compose service, in a unit that exists only for that. */
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { replacingUnitOf } from '../../compose/compose-commands.ts';
import { showUnit, systemctl } from '../units/systemctl.ts';

const pathOf = (unit: string): string => `/run/systemd/system/${replacingUnitOf(unit)}`;

export async function startReplacing(unit: string, text: string): Promise<void> {
  await systemctl(['reset-failed'], replacingUnitOf(unit));
  await writeFile(pathOf(unit), text, { mode: 0o644 });
  await systemctl(['start', '--no-block'], replacingUnitOf(unit));
}

/** `failed` lasts until `forgetReplacing`. Rejects if systemd does not answer. */
export async function readReplacing(unit: string): Promise<'running' | 'failed' | undefined> {
  if (!existsSync(pathOf(unit))) return undefined;
  const properties = await showUnit(replacingUnitOf(unit));
  if (properties === undefined) throw new Error('systemctl does not answer');
  const { Job, ActiveState } = properties;
  if (Job !== undefined || (ActiveState !== 'inactive' && ActiveState !== 'failed')) return 'running';
  if (ActiveState === 'failed') return 'failed';
  await forgetReplacing(unit);
  return undefined;
}

export async function forgetReplacing(unit: string): Promise<void> {
  await rm(pathOf(unit), { force: true });
  await systemctl(['reset-failed'], replacingUnitOf(unit));
}
