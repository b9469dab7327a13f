/** Lists the units, cron lines and processes of this host, each with the copies that it uses. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { attempt } from '@rollcall/run/internal/run-files';
import type { Program, Source } from '../../scan/attribute-copies.ts';
import type { Findings } from '../../scan/findings.ts';
import {
  type CronLine,
  isCronFile,
  isWrapped,
  parseCronFile,
  parseUnit,
  unitOfFile,
  wordsIn,
} from '../../scan/launchers.ts';
import { leaderOf, lineageOf, ownUnitOf, type Processes, type RunningProcess } from '../../scan/process-owners.ts';
import type { SearchedToken, TokenCopy } from '../../scan/search.ts';
import { listeningAddresses, listReadFiles, readProcess, workingDirectory } from '../system/read-proc.ts';
import { createNamedFiles, type NamedFiles } from './named-files.ts';

/** In the order of precedence. */
const UNIT_DIRECTORIES = ['/etc', '/run', '/usr/local/lib', '/usr/lib', '/lib'].map((top) => `${top}/systemd/system`);
/** They name a file, or work in its directory, without using its secret. */
const BYSTANDER = /^(?:less|more|tail|cat|sleep|n?vim?|nano|emacs|git|sudo|su|sshd?|tmux.*|screen|rollcall.*)$/;

interface Host {
  readonly files: NamedFiles;
  readonly processes: Processes;
  readonly copies: readonly TokenCopy[];
  readonly contains: (text: string, copy: TokenCopy) => boolean;
}

/** Starts only from the processes, units and cron files that the search has covered. */
export function listPrograms({ visited, match }: Findings, copies: readonly TokenCopy[]): Program[] {
  const files = createNamedFiles(copies.filter(({ pid }) => pid === undefined).map(({ place }) => place));
  const processes = new Map(visited.pids.map((pid) => [pid, readProcess(pid)]));
  const contains = (text: string, { secret, version }: TokenCopy): boolean => {
    const found = new Set<SearchedToken>();
    match(Buffer.from(`\n${text}\n`), found);
    return [...found].some((token) => token.secret === secret && token.version === version);
  };
  const host = { files, processes, copies, contains };
  const launchers = [...visited.launchers];
  const jobs = launchers
    .filter(isCronFile)
    .flatMap((path) => parseCronFile(path, files.readText(path)).map((job) => ({ ...job, path })));
  const holders = new Set(copies.map(({ pid }) => pid));
  const members = Map.groupBy(
    [...processes.values()].filter(({ args }) => args.length > 0),
    (one) => ownUnitOf(one, processes, holders) ?? findJob(one, jobs, processes) ?? leaderOf(one, processes).pid,
  );
  const owners = [...members.keys()];
  // An alias is a link to the file of its unit.
  const installed = launchers.flatMap((path) => unitOfFile(files.realPath(path) ?? '') ?? unitOfFile(path) ?? []);
  const units = new Set([...owners.filter((owner) => typeof owner === 'string'), ...installed]);
  return [
    ...[...units]
      .filter((unit) => !unit.endsWith('@.service'))
      .map((unit) => ofUnit(unit, launchers, members.get(unit) ?? [], host)),
    ...jobs.map((job) => ofJob(job, members.get(job) ?? [], host)),
    ...owners.filter((owner) => typeof owner === 'number').map((pid) => ofProcess(pid, members.get(pid) ?? [], host)),
  ];
}

type Job = CronLine & { readonly path: string };

/** cron passes the end of its line to `sh -c`. */
function findJob(one: RunningProcess, jobs: readonly Job[], processes: Processes): Job | undefined {
  const lineage = lineageOf(one, processes);
  const command = lineage[lineage.findIndex(({ name }) => /^crond?$/i.test(name)) - 1]?.args[2];
  return command ? jobs.find(({ text }) => text.replaceAll('\\%', '%').includes(command)) : undefined;
}

function ofUnit(name: string, launchers: readonly string[], members: readonly RunningProcess[], host: Host): Program {
  const { files } = host;
  const paths = listUnitFiles(name, launchers, members.length > 0).flatMap((path) => files.realPath(path) ?? []);
  const unit = parseUnit(name, paths.map(files.readText));
  const loaded = unit.environmentFiles.flatMap((path) => files.realPath(path) ?? []);
  const { sourceOf, ...running } = describeMembers(members, [...paths, ...loaded, ...files.namedBy(unit)], host);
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
  return {
    kind: isWrapped(unit.words) ? 'wrapped' : unit.canBeWrapped ? 'unit' : 'unwrappable',
    name,
    ...running,
    daemon: unit.isJob ? undefined : members[0]?.pid,
    sourceOf: (copy) =>
      paths.includes(copy.place) ? inUnitFile(copy) : loaded.includes(copy.place) ? 'environment' : sourceOf(copy),
  };
}

/** The unit file, and then its drop-ins. Those of a running unit may be outside `scan_paths`. */
function listUnitFiles(unit: string, launchers: readonly string[], isRunning: boolean): string[] {
  const names = [unit, unit.replace(/@.*/, '@.service')];
  const list = (directory: string): string[] =>
    attempt(() => readdirSync(directory).map((name) => join(directory, name))) ?? [];
  const installed = (isRunning ? UNIT_DIRECTORIES : []).flatMap((top) =>
    [top, ...names.map((name) => join(top, `${name}.d`))].flatMap(list),
  );
  const all = [...new Set([...installed, ...launchers])].filter((path) => names.includes(unitOfFile(path) ?? ''));
  const dropIns = all.filter((path) => path.endsWith('.conf')).sort((a, b) => (basename(a) < basename(b) ? -1 : 1));
  return [...all.filter((path) => !dropIns.includes(path)).slice(0, 1), ...dropIns];
}

function ofJob(job: Job, members: readonly RunningProcess[], host: Host): Program {
  const { files, contains } = host;
  const { sourceOf, ...running } = describeMembers(members, files.namedBy(job), host);
  const crontab = job.text === job.path ? undefined : files.realPath(job.path);
  const inCrontab = (copy: TokenCopy): Source | undefined => {
    if (contains(job.text, copy)) return 'arguments';
    const above = files.readText(job.path).split('\n', job.line);
    return above.some((line) => /^\s*\w+\s*=/.test(line) && contains(line, copy)) ? 'environment' : undefined;
  };
  return {
    // Such a program does not start again, so a changed file would not reach it.
    kind: /^\s*@reboot/.test(job.text) || running.addresses ? 'process' : 'cron',
    name: `${job.path}:${job.line}`,
    ...running,
    sourceOf: (copy) => (copy.place === crontab ? inCrontab(copy) : sourceOf(copy)),
  };
}

function ofProcess(pid: number, members: readonly RunningProcess[], host: Host): Program {
  const leader = host.processes.get(pid) as RunningProcess;
  return {
    kind: lineageOf(leader, host.processes).some(({ args }) => args[0] === 'rollcall-run') ? 'wrapped' : 'process',
    name: leader.unit === undefined ? leader.name : `${leader.name} in ${leader.unit}`,
    pid,
    ...describeMembers(members, [], host),
  };
}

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
  // The table of sockets is long on a busy host.
  const pids = copies.some(sourceOf) ? members.map(({ pid }) => pid) : [];
  const addresses = listeningAddresses(pids).slice(0, limits.portsPerProcess);
  return { ...(addresses.length > 0 && { addresses, daemon: pids[0] }), sourceOf };
}

function namedByProcess({ pid, name, args }: RunningProcess, files: NamedFiles): string[] {
  const directory = workingDirectory(pid);
  const isPrompt = /^(?:ba|da|z|fi)?sh$/.test(name) && args.slice(1).every((word) => word.startsWith('-'));
  const isOwn = args.slice(0, 3).some((word) => /^rollcall(?:\.js|-[a-z]+)?$/.test(basename(word)));
  if (directory === undefined || isPrompt || isOwn || BYSTANDER.test(name)) return [];
  const words = [...new Set(args.flatMap((word) => [word, ...wordsIn(word)]))];
  return [...files.namedBy({ words, directory }), ...listReadFiles(pid)];
}
