/** Names the programs that read files: for the copies of a search, and for `service connect`. */
import { type Container, isComposeUnit } from '@rollcall/core/internal/units';
import { attributeCopies, findUnconnected, withoutConnected } from '../../scan/attribute-copies.ts';
import type { Findings } from '../../scan/findings.ts';
import { markData } from '../../scan/mark-data.ts';
import { isOrdinaryUnit } from '../../scan/process-owners.ts';
import type { SearchRequest, TokenCopy } from '../../scan/search.ts';
import { listeningPorts, listProcesses, startedBeforeChange } from '../system/read-proc.ts';
import { askDocker } from './ask-docker.ts';
import { describeContainers } from './list-containers.ts';
import { listPrograms } from './list-programs.ts';
import { createNamedFiles } from './named-files.ts';
import { type System, thisSystem } from './system.ts';

/** Leaves out what follows a managed file, and adds the daemons that do not follow theirs. */
export function withReaders(
  copies: readonly TokenCopy[],
  findings: Findings,
  request: SearchRequest,
  system: System = thisSystem,
): TokenCopy[] {
  const { inManagedFiles } = findings;
  const programs = listPrograms(findings, [...copies, ...inManagedFiles], system, request.units);
  const setup = { ...request, hasSystemd: system.hasSystemd() };
  const attributed = attributeCopies(withoutConnected(copies, inManagedFiles, programs, setup), programs, setup);
  const { readText } = createNamedFiles(copies.map(({ place }) => place));
  return [
    ...markData(attributed, request.tokens, readText),
    ...findUnconnected(inManagedFiles, programs, setup, startedBeforeChange, copies),
  ];
}

/** For the real path of each file, the running systemd units that probably read it, connected or not. Call it as root. */
export async function findReaders(paths: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
  if (!thisSystem.hasSystemd()) return findReadersAmong(paths, [], thisSystem);
  const { containers } = await askDocker({});
  return findReadersAmong(paths, listProcesses(), thisSystem, containers);
}

/** Returns the running systemd services that listen on a TCP port, apart from those of the system itself. Call it as root. */
export function listListeningUnits(): string[] {
  const byUnit = Map.groupBy(listProcesses().map(thisSystem.readProcess), ({ unit }) => unit);
  const isCandidate = (unit: string | undefined): unit is string =>
    isOrdinaryUnit(unit) && /^(?!systemd-|user@).*\.service$/.test(unit);
  return [...byUnit]
    .flatMap(([unit, members]) =>
      isCandidate(unit) && listeningPorts(members.map(({ pid }) => pid)).length > 0 ? unit : [],
    )
    .sort();
}

export function findReadersAmong(
  paths: readonly string[],
  pids: readonly number[],
  system: System,
  docker: readonly Container[] = [],
): ReadonlyMap<string, readonly string[]> {
  const { realPath } = createNamedFiles(paths);
  const files = paths.map((path): TokenCopy => ({ secret: '', version: 1, place: realPath(path) ?? path }));
  const processes = pids.map(system.readProcess);
  const visited = { processes, containers: describeContainers(docker, processes), launchers: new Set<string>() };
  const units = listPrograms({ visited, match: () => false }, files, system).filter(
    ({ name, pid, daemon }) => pid === undefined && daemon !== undefined && !isComposeUnit(name),
  );
  return new Map(
    files.map((file) => [file.place, units.filter(({ sourceOf }) => sourceOf(file)).map(({ name }) => name)]),
  );
}
