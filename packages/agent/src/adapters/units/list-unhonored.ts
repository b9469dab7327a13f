/** Finds the units that `rollcall service connect` has wrapped, and reads their settings. */
import { readdir, readFile } from 'node:fs/promises';
import { listUnhonored, serviceSettingsOf, unitFilesOf, wrapperDropInOf } from '@rollcall/core/internal/units';
import type { ListUnhonored } from '../../units/wrapped-units.ts';
import { showUnit } from './systemctl.ts';

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

export const listWrappedUnits: ListUnhonored = async () => {
  const found = new Map<string, { unit: string; settings: string[] }>();
  for (const entry of await readdir('/etc/systemd/system')) {
    const unit = entry.slice(0, -'.d'.length);
    const [, name] = /^# Record: \{"name":"([\w-]+)"/m.exec(await read(wrapperDropInOf(unit))) ?? [];
    if (name === undefined || !entry.endsWith('.service.d')) continue;
    const texts = await Promise.all(unitFilesOf((await showUnit(unit)) ?? {}).map(read));
    const settings = listUnhonored(texts.flatMap(serviceSettingsOf));
    if (settings.length > 0) found.set(name, { unit, settings });
  }
  return found;
};
