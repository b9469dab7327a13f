/** Lets systemd run the replacement of a Compose service, in a unit that exists only for that. */
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { formatReplacingUnit, replacingUnitOf, type Target } from '../../compose/compose-commands.ts';
import type { Replacement } from '../../compose/replacement.ts';
import { ownCommand } from '../system/own-command.ts';
import { showUnit, systemctl } from '../units/systemctl.ts';

const pathOf = (unit: string): string => `/run/systemd/system/${replacingUnitOf(unit)}`;

export async function startReplacing(unit: string, target: Target, plan: Replacement, stopMs: number): Promise<void> {
  const [, args] = ownCommand('replace-main', () => import.meta.url);
  const text = formatReplacingUnit(target, [process.execPath, 'rollcall-replace', ...args], plan, stopMs);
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
