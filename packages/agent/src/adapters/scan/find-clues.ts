/** Collects what ties a file to a running unit that does not name it. */
import { statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { attempt } from '@rollcall/run/internal/run-files';
import { wordsIn } from '../../scan/launchers.ts';
import { type Clue, inferReaders, type RunningUnit } from '../../scan/likely-readers.ts';
import { indexPackages, type Packages } from '../../scan/packages.ts';
import { isSupervisor, type RunningProcess } from '../../scan/process-owners.ts';
import { workingDirectory } from '../system/read-proc.ts';
import type { NamedFiles } from './named-files.ts';
import type { InstalledUnit } from './read-unit-files.ts';
import type { System } from './system.ts';

export interface Daemon {
  readonly name: string;
  readonly unit: InstalledUnit;
  readonly members: readonly RunningProcess[];
  /** The real paths that it names or has open. */
  readonly named: readonly string[];
}

const CONFIGURATION = /\.(?:conf|cfg|cf|cnf|ini|ya?ml|toml)$/;

/** For each path, the units that probably read it without naming it. */
export function findClues(
  paths: readonly string[],
  daemons: readonly Daemon[],
  files: NamedFiles,
  system: System,
  ofContainers: readonly string[],
): Map<string, Map<string, Clue>> {
  if (paths.length === 0 || daemons.length === 0) return new Map();
  const packages = indexPackages(system.listPackages());
  const running = daemons.map((daemon) => describeDaemon(daemon, packages));
  const cluesOf = (path: string): Map<string, Clue> => {
    const stat = attempt(() => statSync(files.realPath(path) ?? ''));
    if (stat === undefined) return new Map();
    const naming = daemons.filter(({ named }) => named.includes(path)).map(({ name }) => name);
    const barred = daemons.filter(({ unit }) => unit.files.realPath(path) === undefined).map(({ name }) => name);
    const { uid, mode } = stat;
    return inferReaders(
      {
        path,
        uid,
        mode,
        packageUnits: packages.unitsOf(path),
        isNamed: naming.length > 0 || ofContainers.includes(path),
      },
      running.filter(({ name }) => !naming.includes(name) && !barred.includes(name)),
    );
  };
  return new Map([...new Set(paths)].map((path) => [path, cluesOf(path)]));
}

function describeDaemon({ name, unit, members, named }: Daemon, packages: Packages): RunningUnit {
  const { files } = unit;
  const [first] = members;
  const directory = first && workingDirectory(first.pid);
  const real = (paths: readonly string[]): string[] => paths.flatMap((path) => files.realPath(path) ?? []);
  const inArguments = real(wordsIn(first?.args.join(' ') ?? '').map((word) => resolve(directory ?? '/', word)));
  // All units of a user start in that user's home, so it says nothing about one of them.
  const home = unit.owner && files.realPath(unit.owner.home);
  const isSpecific = (path: string): boolean => path !== home;
  const packaged = packages.foldersOf(name).flatMap(files.expand);
  const roots = [...new Set([...named, ...packaged])].filter((path) => CONFIGURATION.test(path));
  const included = files.includedBy(roots);
  const mentioned = isSupervisor(name) ? [] : [...roots, ...included].flatMap(files.mentionedBy);
  return {
    name,
    uid: first?.uid ?? 0,
    startsAsRoot: unit.startsAsRoot,
    directories: real([directory ?? [], unit.directory ?? [], unit.places].flat()).filter(isSpecific),
    // A directory in the arguments stands for itself.
    folders: [
      ...inArguments.map((path) => (attempt(() => statSync(path).isDirectory()) ? path : dirname(path))),
      ...real(unit.inVariables),
    ].filter(isSpecific),
    configured: new Set([...included, ...mentioned]),
  };
}
