/** Infers which running units read a file that none of them names. */
import { dirname } from 'node:path';
import { isCronFile, unitOfFile } from './launchers.ts';

export type Clue = 'configuration' | 'package' | 'directory' | 'user';

export interface FileFacts {
  readonly path: string;
  readonly uid: number;
  readonly mode: number;
  /** The units, running or not, of the package that owns the file or its folder. */
  readonly packageUnits: readonly string[];
  /** A running unit names the file in its directives, arguments or scripts, or has it open. Or a container gets it. */
  readonly isNamed: boolean;
}

export interface RunningUnit {
  readonly name: string;
  /** The user of its first process. */
  readonly uid: number;
  readonly startsAsRoot: boolean;
  /** Its working directory, and those for its configuration and state. */
  readonly directories: readonly string[];
  /** The folders of the files in its arguments, and the directories in its variables. */
  readonly folders: readonly string[];
  /** What its configuration includes or mentions. */
  readonly configured: ReadonlySet<string>;
}

/** Backups, examples and notes. */
const LEFTOVER =
  /(?:~|[.-](?:bak|backup|old|orig|save|swp|tmp|disabled|dist|example|sample|md|rst|dpkg-\w+|ucf-\w+|rpm\w+)(?:[.-]?\d[\d.-]*)?)$|\/(?:\.git|backups?)\/|\/(?:README|NOTES?|TODO)[^/]*$/i;
/** A shell reads its script at each run, and PHP at each request. */
const READ_EACH_TIME = /\.(?:sh|php)$/;
/** Debian's servers read these only through a link, which an include or argument shows. */
const AVAILABLE = /\/\w+-available\//;
/** Many programs live here, so such a directory says nothing about one of them. */
const COMMON_DIRECTORY =
  /^(?:|\/[^/]*|\/home\/[^/]+|\/(?:var|usr|usr\/local)\/(?:s?bin|lib|lib64|libexec|local|share|etc|log|tmp|run|cache|spool|www)|\/(?:proc|sys|dev)\/.*)$/;
const LAST_SYSTEM_USER = 999;

export function isCommonDirectory(path: string): boolean {
  return COMMON_DIRECTORY.test(path);
}

export function isPassiveFile(path: string): boolean {
  return [LEFTOVER, READ_EACH_TIME, AVAILABLE].some((form) => form.test(path));
}

/** Configuration always counts. Of the other clues, only the first that fits any unit does. */
export function inferReaders(file: FileFacts, running: readonly RunningUnit[]): Map<string, Clue> {
  const { path } = file;
  const able = running.filter((unit) => mayRead(unit, file));
  const configured = able.filter((unit) => unit.configured.has(path));
  if (configured.length > 0 || file.isNamed || isPassiveFile(path) || isCronFile(path) || unitOfFile(path))
    return new Map(LEFTOVER.test(path) ? [] : configured.map(({ name }) => [name, 'configuration']));
  const isSystemUser = file.uid > 0 && file.uid <= LAST_SYSTEM_USER;
  const clues: readonly (readonly [Clue, readonly RunningUnit[]])[] = [
    ['package', able.filter(({ name }) => file.packageUnits.includes(name.replace(/@.*/, '@.service')))],
    ['directory', findNearest(path, able, (unit) => unit.directories)],
    ['user', able.filter(({ uid }) => isSystemUser && uid === file.uid)],
    ['directory', findNearest(path, able, (unit) => unit.folders)],
  ];
  const [clue = 'user', units = []] = clues.find(([, found]) => found.length > 0) ?? [];
  const owners = units.filter(({ uid }) => uid === file.uid && uid !== 0);
  return new Map((owners.length > 0 && clue === 'directory' ? owners : units).map(({ name }) => [name, clue]));
}

/** The bits of the group also stand for an ACL, so they may admit any user. */
function mayRead({ uid, startsAsRoot }: RunningUnit, file: FileFacts): boolean {
  return startsAsRoot || uid === file.uid || (file.mode & 0o044) !== 0;
}

function findNearest(
  path: string,
  units: readonly RunningUnit[],
  directoriesOf: (unit: RunningUnit) => readonly string[],
): RunningUnit[] {
  const folder = dirname(path);
  if (folder === path) return [];
  const found = isCommonDirectory(folder) ? [] : units.filter((unit) => directoriesOf(unit).includes(folder));
  return found.length > 0 ? found : findNearest(folder, units, directoriesOf);
}
