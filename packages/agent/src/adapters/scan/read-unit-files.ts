/** Reads a unit from its files. Asking systemd would need a socket, and a call for each unit. */
import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { attempt } from '@rollcall/run/internal/run-files';
import { parseUnit, type UnitFile, unitOfFile } from '../../scan/launchers.ts';
import type { NamedFiles } from './named-files.ts';

export interface InstalledUnit extends UnitFile {
  /** The real paths of its unit file, drop-ins and Quadlet file, and of its `EnvironmentFile`s. */
  readonly paths: readonly string[];
  readonly loaded: readonly string[];
}

/** `launchers` are the searched unit files. Those of a running unit may also be in `directories`. */
export function readUnitFiles(
  name: string,
  launchers: readonly string[],
  directories: readonly string[],
  files: NamedFiles,
): InstalledUnit {
  const paths = listUnitFiles(name, launchers, directories).flatMap((path) => files.realPath(path) ?? []);
  const timers = [name, name.replace(/@.*/, '@.service')].map((one) => one.replace(/service$/, 'timer'));
  const hasTimer = directories.some((top) => timers.some((timer) => existsSync(join(top, timer))));
  const unit = parseUnit(name, paths.map(files.readText), hasTimer);
  const source = unit.source?.endsWith('.container') ? files.expand(unit.source) : [];
  return { ...unit, paths: [...paths, ...source], loaded: unit.environmentFiles.flatMap(files.expand) };
}

/** The unit file, and then its drop-ins. */
function listUnitFiles(unit: string, launchers: readonly string[], directories: readonly string[]): string[] {
  const names = [unit, unit.replace(/@.*/, '@.service')];
  const list = (directory: string): string[] =>
    attempt(() => readdirSync(directory).map((name) => join(directory, name))) ?? [];
  const installed = directories.flatMap((top) => [top, ...names.map((name) => join(top, `${name}.d`))].flatMap(list));
  const all = [...new Set([...installed, ...launchers])].filter((path) => names.includes(unitOfFile(path) ?? ''));
  const dropIns = all.filter((path) => path.endsWith('.conf')).sort((a, b) => (basename(a) < basename(b) ? -1 : 1));
  return [...all.filter((path) => !dropIns.includes(path)).slice(0, 1), ...dropIns];
}
