/** Implements `FrontPorts` with the file system, systemctl and the front's socket. */
import { chmod, mkdir, readFile, rm, rmdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { filterDropInOf } from '@rollcall/core/internal/units';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';
import { readLocalRanges, readPathFault } from '@rollcall/run/internal/fronts';
import type { FrontPorts } from '../../units/watch-front.ts';
import { systemctl } from './systemctl.ts';

export const systemFronts: FrontPorts = {
  async readSettingsStamp(unit) {
    // Each reload recreates the generators' directories in the first. `systemctl set-property` writes to the others.
    const paths = ['/run/systemd', `/etc/systemd/system.control/${unit}.d`, `/run/systemd/system.control/${unit}.d`];
    const found = await Promise.all(paths.map((path) => stat(path).catch(() => undefined)));
    return found.map((one) => one?.mtimeMs).join();
  },
  async putFilter(front, text) {
    const path = filterDropInOf(front);
    if (text === (await readFile(path, 'utf8').catch(() => undefined))) return false;
    if (text === undefined) {
      await rm(path);
      // An operator may have other drop-ins there.
      await rmdir(dirname(path)).catch(() => undefined);
      return true;
    }
    if ((await mkdir(dirname(path), { recursive: true })) !== undefined) await chmod(dirname(path), 0o755);
    return replaceAtomically(systemWrites, path, Buffer.from(text), { prepare: ({ handle }) => handle.chmod(0o644) });
  },
  async reloadUnitFiles() {
    if ((await systemctl(['daemon-reload'])) === undefined) throw new Error('systemctl daemon-reload failed');
  },
  readLocalRanges,
  readPathFault,
};
