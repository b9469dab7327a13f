/**
 * Lists the systemd units, cron jobs, containers and processes of this host after a scan, so that each copy of a secret
 * can be attributed to the programs that use it. A copy is one version of a secret in one file or process.
 *
 * Each process is grouped under its container, unit or cron job, or else under a leading process. Each group becomes a
 * `Program`, whose `sourceOf` tells whether it receives a copy from a file, its environment or its arguments. A clue is
 * indirect evidence that a daemon reads a file, such as a shared package or directory.
 */
import { basename } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { Program, Source } from '../../scan/attribute-copies.ts';
import { splitCommands } from '../../scan/container-starters.ts';
import { type Findings, tokensIn } from '../../scan/findings.ts';
import {
  type CronLine,
  isCronFile,
  isWrapped,
  parseCronFile,
  parseVariables,
  unitOfFile,
  wordsIn,
} from '../../scan/launchers.ts';
import type { Clue } from '../../scan/likely-readers.ts';
import { isPortMovable } from '../../scan/movable-port.ts';
import {
  isSupervisor,
  leaderOf,
  lineageOf,
  ownUnitOf,
  type Processes,
  type RunningProcess,
} from '../../scan/process-owners.ts';
import type { ConnectedUnit, TokenCopy } from '../../scan/search.ts';
import { listeningAddresses, listReadFiles, workingDirectory } from '../system/read-proc.ts';
import { isContainerFile, type Launched, placeContainers, withContainers } from './container-programs.ts';
import { findClues } from './find-clues.ts';
import { createNamedFiles, type NamedFiles } from './named-files.ts';
import { type InstalledUnit, readUnitFiles } from './read-unit-files.ts';
import type { System } from './system.ts';

/** Programs that refer to a file, or run in its directory, without using the secret in it. */
const BYSTANDER = /^(?:less|more|tail|cat|sleep|n?vim?|nano|emacs|git|sudo|su|sshd?|tmux.*|screen|conmon|rollcall.*)$/;

interface Host {
  readonly files: NamedFiles;
  readonly processes: Processes;
  readonly copies: readonly TokenCopy[];
  /** Returns whether a text contains the version of the secret that `copy` refers to. */
  readonly contains: (text: string, copy: TokenCopy) => boolean;
  readonly clueOf: (unit: string, path: string) => Clue | undefined;
}

/**
 * Returns the programs of this host, including those that use no copy. It considers only the processes, containers,
 * unit files and cron files that the scan has visited. `connected` lists the units that the agent already restarts.
 */
export function listPrograms(
  { visited, match }: Pick<Findings, 'visited' | 'match'>,
  copies: readonly TokenCopy[],
  system: System,
  connected: readonly ConnectedUnit[] = [],
): Program[] {
  const inFiles = copies.filter(({ pid }) => pid === undefined);
  const files = createNamedFiles(inFiles.map(({ place }) => place));
  const processes = new Map(visited.processes.map((one) => [one.pid, one]));
  const contains = (text: string, { secret, version }: TokenCopy): boolean =>
    [...tokensIn(text, match)].some((token) => token.secret === secret && token.version === version);
  const placed = placeContainers(visited.containers, { files, copies, contains, units: connected });
  const containerPids = new Set(visited.containers.flatMap(({ members: own }) => own.map(({ pid }) => pid)));
  const launchers = [...visited.launchers];
  const jobs = launchers
    .filter(isCronFile)
    .flatMap((path) => parseCronFile(path, files.readText(path)).map((job) => ({ ...job, path })));
  const pidsWithCopies = new Set(copies.map(({ pid }) => pid));
  const members = Map.groupBy(
    [...processes.values()].filter(({ pid, args }) => args.length > 0 && !containerPids.has(pid)),
    (one) => ownUnitOf(one, processes, pidsWithCopies) ?? findJob(one, jobs, processes) ?? leaderOf(one, processes).pid,
  );
  const owners = [...members.keys()];
  // An alias is a link to the file of its unit.
  const installed = launchers.flatMap((path) => unitOfFile(files.realPath(path) ?? '') ?? unitOfFile(path) ?? []);
  const units = [...new Set([...owners.filter((owner) => typeof owner === 'string'), ...installed])]
    .filter((name) => !name.endsWith('@.service'))
    .map((name) => {
      const own = members.get(name) ?? [];
      const unit = readUnitFiles(name, launchers, own, { system, files });
      return { name, unit, members: own };
    });
  const daemons = units
    .filter(({ unit, members: own }) => own.length > 0 && !unit.isJob)
    .map((one) => ({ ...one, named: listNamed(one.unit, one.members) }));
  const configuration = inFiles.filter(({ fileKind }) => fileKind === undefined).map(({ place }) => place);
  const containerFiles = inFiles.filter((copy) => isContainerFile(copy, placed)).map(({ place }) => place);
  const clues = findClues(configuration, daemons, files, system, containerFiles);
  const clueOf: Host['clueOf'] = (unit, path) => clues.get(path)?.get(unit);
  const host = { files, processes, copies, contains, clueOf };
  const withoutUnit = (program: Program, own: readonly RunningProcess[] = []): Launched => ({
    ...{ program, name: program.name, commands: [], members: own },
  });
  const launched: Launched[] = [
    ...units.map(({ name, unit, members: own }) => ({
      ...{
        program: programOfUnit(name, unit, own, host),
        name,
        members: own,
        directory: unit.directory,
        isJob: unit.isJob,
      },
      commands: placed.length > 0 ? listCommands(unit) : [],
    })),
    ...jobs.map((job) => withoutUnit(programOfJob(job, members.get(job) ?? [], host))),
    ...owners
      .filter((owner) => typeof owner === 'number')
      .map((pid) => withoutUnit(programOfProcess(pid, members.get(pid) ?? [], host), members.get(pid))),
  ];
  return withSupervised(withContainers(launched, placed, copies, [...processes.keys()]), host);
}

/**
 * Splits a unit's command line, and any start script, into words. The script is either the program itself, or its first
 * argument if the program is a shell.
 */
function listCommands({ args, files }: InstalledUnit): string[][] {
  const scripts = args.slice(0, 2).map((word) => (word.startsWith('/') ? files.readText(word) : ''));
  return [args.join(' '), ...scripts.filter((text) => text.startsWith('#!'))].map(splitCommands);
}

/** Lists a unit's own files, and the files that the unit or its processes refer to. */
function listNamed(unit: InstalledUnit, members: readonly RunningProcess[]): string[] {
  const { files } = unit;
  return [
    ...unit.paths,
    ...unit.loaded,
    ...files.namedBy(unit),
    ...members.flatMap((one) => namedByProcess(one, files)),
  ];
}

type Job = CronLine & { readonly path: string };

/**
 * Returns the cron job that started a process, if any. cron passes the job's command to `sh -c`, so this matches that
 * argument in the ancestor that is cron's child.
 */
function findJob(one: RunningProcess, jobs: readonly Job[], processes: Processes): Job | undefined {
  const lineage = lineageOf(one, processes);
  const command = lineage[lineage.findIndex(({ name }) => /^crond?$/i.test(name)) - 1]?.args[2];
  return command ? jobs.find(({ text }) => text.replaceAll('\\%', '%').includes(command)) : undefined;
}

/** Describes a systemd unit. Its `kind` tells whether it already runs under the wrapper, `rollcall run`, or could. */
function programOfUnit(name: string, unit: InstalledUnit, members: readonly RunningProcess[], host: Host): Program {
  const { paths, loaded, files } = unit;
  const named = files.namedBy(unit);
  const inferred = host.copies.flatMap(({ place }) => (host.clueOf(name, place) ? place : []));
  const { sourceOf, ...running } = describeMembers(members, [...paths, ...loaded, ...named, ...inferred], {
    ...host,
    files,
  });
  const inUnitFile = (copy: TokenCopy): Source =>
    host.contains(
      files
        .readText(copy.place)
        .match(/^Exec(?:.*\\\n)*.*/gm)
        ?.join('\n') ?? '',
      copy,
    )
      ? 'arguments'
      : 'environment';
  const ownSourceOf = (copy: TokenCopy): Source | undefined => {
    if (copy.fileKind === 'runtime')
      return unit.runtimeDirectories.some((directory) => isWithin(copy.place, directory)) ? 'file' : undefined;
    return paths.includes(copy.place) ? inUnitFile(copy) : loaded.includes(copy.place) ? 'environment' : sourceOf(copy);
  };
  const [address = '', ...otherAddresses] = running.addresses ?? [];
  const variables = [...unit.variables, ...loaded.map(files.readText).flatMap(parseVariables)];
  // Check the running processes too, because a start script may run the wrapper, or a variable may name its secret.
  const wrapperWords = members.flatMap(({ args }) => (args[0] === 'rollcall-run' ? args.flatMap(wordsIn) : []));
  return {
    kind: isWrapped(unit.words) || wrapperWords.length > 0 ? 'wrapped' : unit.canBeWrapped ? 'unit' : 'unwrappable',
    name,
    ...running,
    canMovePort:
      unit.canBeWrapped &&
      address !== '' &&
      otherAddresses.length === 0 &&
      isPortMovable(address, unit.args, variables),
    daemon: unit.isJob ? undefined : members[0]?.pid,
    sourceOf: ownSourceOf,
    wraps: (secret) => [...unit.words, ...wrapperWords].includes(secret),
    clueOf: ({ place }) => host.clueOf(name, place),
  };
}

/**
 * Attributes the copies in a supervisor's child processes to the supervisor, if its own configuration contains the
 * secret, because it then passes the secret to them.
 */
function withSupervised(programs: readonly Program[], { processes, copies }: Host): Program[] {
  const supervisorOf = (copy: TokenCopy): Program | undefined => {
    const unit = programs.find(({ name }) => name === processes.get(copy.pid ?? 0)?.unit);
    const isSource = (file: TokenCopy): boolean => file.pid === undefined && file.secret === copy.secret;
    const passesOn = unit !== undefined && !unit.sourceOf(copy) && copies.filter(isSource).some(unit.sourceOf);
    return passesOn && isSupervisor(unit.name) ? unit : undefined;
  };
  const supervisors = new Map(copies.map((copy) => [copy, supervisorOf(copy)]));
  return programs.map((program) => ({
    ...program,
    sourceOf: (copy) => {
      const supervisor = supervisors.get(copy);
      return supervisor === undefined ? program.sourceOf(copy) : supervisor === program ? 'environment' : undefined;
    },
  }));
}

/** Describes a cron job. It uses a copy in the crontab only if that is on its own line, or in a variable above it. */
function programOfJob(job: Job, members: readonly RunningProcess[], host: Host): Program {
  const { files, contains } = host;
  const { sourceOf, ...running } = describeMembers(members, files.namedBy(job), host);
  const crontab = job.text === job.path ? undefined : files.realPath(job.path);
  const inCrontab = (copy: TokenCopy): Source | undefined => {
    if (contains(job.text, copy)) return 'arguments';
    const above = files.readText(job.path).split('\n', job.line);
    return above.some((line) => /^\s*\w+\s*=/.test(line) && contains(line, copy)) ? 'environment' : undefined;
  };
  return {
    // A job that runs at boot or listens on a port does not start again, so a changed file would not reach it.
    kind: /^\s*@reboot/.test(job.text) || running.addresses ? 'process' : 'cron',
    name: `${job.path}:${job.line}`,
    ...running,
    sourceOf: (copy) => (copy.place === crontab ? inCrontab(copy) : sourceOf(copy)),
  };
}

/** Describes a group of processes that belongs to no unit or cron job. `pid` is its leading process. */
function programOfProcess(pid: number, members: readonly RunningProcess[], host: Host): Program {
  const leader = host.processes.get(pid) as RunningProcess;
  return {
    kind: lineageOf(leader, host.processes).some(({ args }) => args[0] === 'rollcall-run') ? 'wrapped' : 'process',
    name: leader.unit === undefined ? leader.name : `${leader.name} in ${leader.unit}`,
    pid,
    ...describeMembers(members, [], host),
    ...(isSupervisor(leader.unit ?? '') && { daemon: pid }),
  };
}

/**
 * Describes a program's processes: the addresses on which they listen, and how they receive each copy. `named` lists
 * further files that the program is known to read.
 */
function describeMembers(
  members: readonly RunningProcess[],
  named: readonly string[],
  { files, copies, contains }: Host,
): Pick<Program, 'addresses' | 'daemon' | 'sourceOf'> {
  const read = new Set([...named, ...members.flatMap((one) => namedByProcess(one, files))]);
  const sourceOf = (copy: TokenCopy): Source | undefined => {
    if (copy.pid === undefined) return read.has(copy.place) ? 'file' : undefined;
    const holder = members.find(({ pid }) => pid === copy.pid);
    return holder && (contains(holder.args.join('\n'), copy) ? 'arguments' : 'environment');
  };
  // Look up addresses only for a program that uses a copy, because the socket table is long on a busy host.
  const pids = copies.some(sourceOf) ? members.map(({ pid }) => pid) : [];
  const addresses = listeningAddresses(pids).slice(0, limits.portsPerProcess);
  return { ...(addresses.length > 0 && { addresses, daemon: pids[0] }), sourceOf };
}

/**
 * Lists the files that a process refers to or has open for reading. Lists none for an interactive shell, for Rollcall
 * itself, for a `BYSTANDER`, or for a process with another root directory.
 */
function namedByProcess({ pid, name, args }: RunningProcess, files: NamedFiles): string[] {
  const directory = workingDirectory(pid);
  const isInteractiveShell = /^(?:ba|da|z|fi)?sh$/.test(name) && args.slice(1).every((word) => word.startsWith('-'));
  const isRollcall = args.slice(0, 3).some((word) => /^rollcall(?:\.js|-[a-z]+)?$/.test(basename(word)));
  if (directory === undefined || isInteractiveShell || isRollcall || BYSTANDER.test(name)) return [];
  const words = [...new Set(args.flatMap((word) => [word, ...wordsIn(word)]))];
  return [...files.namedBy({ words, directory }), ...listReadFiles(pid)];
}
