/** Reads a unit from its files. Asking systemd would need a socket, and a call for each unit. */

import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Account, parseUserUnit, userUnitDirectoriesOf } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';
import { parseUnit, parseVariables, type UnitFile, unitOfFile } from '../../scan/launchers.ts';
import type { RunningProcess } from '../../scan/process-owners.ts';
import { listOwnDirectories, listVariablePaths } from '../../scan/unit-places.ts';
import type { NamedFiles } from './named-files.ts';
import type { System } from './system.ts';

export interface InstalledUnit extends UnitFile {
  /** The real paths of its unit file, drop-ins and Quadlet file, and of its `EnvironmentFile`s. */
  readonly paths: readonly string[];
  readonly loaded: readonly string[];
  /** The paths that the variables of a running unit name. */
  readonly inVariables: readonly string[];
  /** The user of a user unit. */
  readonly owner: Account | undefined;
  /** Resolves the paths that it names. For a user unit, only those that its user may read. */
  readonly files: NamedFiles;
}

/** Reads a unit with these processes. `launchers` are the searched unit files. Those of a running unit may also be elsewhere. */
export function readUnitFiles(
  id: string,
  launchers: readonly string[],
  members: readonly RunningProcess[],
  { system, files: all }: { readonly system: System; readonly files: NamedFiles },
): InstalledUnit {
  const { user, name = id } = parseUserUnit(id) ?? {};
  const owner = user === undefined ? undefined : system.findAccount(user);
  const files = owner ? all.asUser(owner) : all;
  const ofSystem = user === undefined && members.length > 0 ? system.unitDirectories : [];
  const directories = owner ? userUnitDirectoriesOf(owner).flatMap((top) => files.realPath(top) ?? []) : ofSystem;
  const paths = listUnitFiles(name, user === undefined ? launchers : [], directories).flatMap(
    (path) => files.realPath(path) ?? [],
  );
  const timers = [name, name.replace(/@.*/, '@.service')].map((one) => one.replace(/service$/, 'timer'));
  const hasTimer = directories.some((top) => timers.some((timer) => existsSync(join(top, timer))));
  const unit = parseUnit(name, paths.map(files.readText), hasTimer, owner);
  const source = unit.source?.endsWith('.container') ? files.expand(unit.source) : [];
  const loaded = unit.environmentFiles.flatMap(files.expand);
  const [first] = members;
  // A program can overwrite its environment, and a start script can add to it.
  const variables = first
    ? [...unit.variables, ...loaded.map(files.readText).flatMap(parseVariables), ...system.readVariables(first.pid)]
    : [];
  const own = owner ? listOwnDirectories(id, owner, first ? [first.name] : []) : [];
  const credentials = unit.credentials.flatMap(files.expand);
  return {
    ...{ ...unit, owner, files, loaded },
    paths: [...paths, ...source],
    words: [...unit.words, ...credentials],
    places: [...credentials, ...unit.places, ...own],
    inVariables: listVariablePaths(variables),
  };
}

/** The unit file, and then its drop-ins. */
function listUnitFiles(unit: string, launchers: readonly string[], directories: readonly string[]): string[] {
  const names = [unit, unit.replace(/@.*/, '@.service')];
  const list = (directory: string): string[] => attempt(() => readdirSync(directory)) ?? [];
  const installed = directories.flatMap((top) => [
    ...list(top).flatMap((name) => (names.includes(name) ? join(top, name) : [])),
    ...names
      .map((name) => join(top, `${name}.d`))
      .flatMap((folder) => list(folder).flatMap((name) => (name.endsWith('.conf') ? join(folder, name) : []))),
  ]);
  const all = [...new Set([...installed, ...launchers.filter((path) => names.includes(unitOfFile(path) ?? ''))])];
  const dropIns = all.filter((path) => path.endsWith('.conf')).sort((a, b) => (basename(a) < basename(b) ? -1 : 1));
  return [...all.filter((path) => !dropIns.includes(path)).slice(0, 1), ...dropIns];
}
