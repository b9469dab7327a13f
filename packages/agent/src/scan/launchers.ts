/**
 * Parses systemd units and cron files (the launchers) to learn which commands they start, and which files and variables
 * those receive. The scan of this host uses that to find the programs that use a copy of a token. The parsers recognize
 * only the usual forms.
 */
import { basename } from 'node:path';
import {
  type Account,
  credentialSourcesOf,
  findWrapperObstacle,
  formatUserUnit,
  isJob,
  type Properties,
  parseCommands,
  parseUserControlGroup,
  sectionOf,
  serviceSettingsOf,
  specifiersOf,
} from '@rollcall/core/internal/units';

export interface Launcher {
  /** The words of its commands. */
  readonly words: readonly string[];
  readonly directory: string | undefined;
}

export interface UnitFile extends Launcher {
  readonly environmentFiles: readonly string[];
  /** The file from which a generator, such as Podman's Quadlet, created the unit. */
  readonly source: string | undefined;
  /** The files, folders and patterns from which systemd copies its credentials. */
  readonly credentials: readonly string[];
  /** The directories for its configuration and state. */
  readonly places: readonly string[];
  /** The directories that systemd fills or empties at each start. */
  readonly runtimeDirectories: readonly string[];
  /** The arguments of its commands, and its variables as NAME=VALUE. */
  readonly args: readonly string[];
  readonly variables: readonly string[];
  readonly startsAsRoot: boolean;
  readonly isJob: boolean;
  /** Whether the unit could run under `rollcall run`. Always false for a user unit. */
  readonly canBeWrapped: boolean;
}

export interface CronLine extends Launcher {
  readonly line: number;
  readonly text: string;
}

const UNIT_FILE = /\/systemd\/(?:system|generator(?:\.late)?)\/([^/]+\.service)(?:\.d\/[^/]+\.conf)?$/;
/** cron ignores names with a dot, such as `report.bak`. */
const CRONTAB = /\/(?:crontab|cron\.d\/[\w-]+|spool\/cron\/(?:crontabs\/)?[^/]+)$/;
const CRON_SCRIPT = /\/cron\.(?:hourly|daily|weekly|monthly)\/[\w-]+$/;

/** Returns the system service that this unit file or drop-in belongs to, or `undefined` for any other path. */
export function unitOfFile(path: string): string | undefined {
  return UNIT_FILE.exec(path)?.[1];
}

/** Returns whether the path is a crontab, or a script in a directory such as `cron.daily`. */
export function isCronFile(path: string): boolean {
  return CRONTAB.test(path) || CRON_SCRIPT.test(path);
}

/**
 * Returns the system service of a process, given the text of its /proc/PID/cgroup. Returns `undefined` if it has none,
 * or runs under a user's own systemd.
 */
export function unitOfCgroup(text: string): string | undefined {
  return /^\d+:(?:name=systemd)?:(?:\/[^/\n]+\.slice)+\/(?!user@)([^/\n]+\.service)(?:\/|$)/m.exec(text)?.[1];
}

/** Returns the user unit of a process, or `undefined` if it has none. `text` is its /proc/PID/cgroup. */
export function userUnitOfCgroup(text: string, findAccount: (uid: string) => Account | undefined): string | undefined {
  const [group] = [...text.matchAll(/^\d+:(?:name=systemd)?:(.*)/gm)].flatMap(
    ([, path = '']) => parseUserControlGroup(path) ?? [],
  );
  const owner = group && findAccount(String(group.uid));
  return group && owner && formatUserUnit(owner, group.name);
}

/** Returns the words that may be paths, except those in comment lines and the targets of `>` redirections. */
export function wordsIn(text: string): string[] {
  return text.replaceAll(/^[ \t]*#.*|>+[ \t]*\S+/gm, '').match(/[\p{L}\d_./][\p{L}\d_./@+-]*/gu) ?? [];
}

/** Returns whether the words contain a `rollcall run` command. */
export function isWrapped(words: readonly string[]): boolean {
  return words.some((word, at) => basename(word).startsWith('rollcall') && words[at + 1] === 'run');
}

/**
 * The text and boolean settings that `isJob` and `findWrapperObstacle` read, in the form that `systemctl show` prints.
 */
const TEXTS = ['Type', 'Restart', 'RootDirectory', 'RootImage'];
const SWITCHES = ['RemainAfterExit', 'DynamicUser', 'MemoryDenyWriteExecute'];

/**
 * Parses a service. `texts` contains the unit file, followed by its drop-ins. `hasTimer` says whether a timer triggers
 * it. For a user unit, `name` is its local name, and `owner` is its user.
 */
export function parseUnit(name: string, texts: readonly string[], hasTimer = false, owner?: Account): UnitFile {
  const instance = /@(.*)\.service$/.exec(name)?.[1] ?? '';
  const tops = specifiersOf(owner);
  const known: Readonly<Record<string, string | undefined>> = { ...(owner && tops), i: instance, I: instance };
  const expand = (value: string): string => value.replaceAll(/%(\w)/g, (text, letter: string) => known[letter] ?? text);
  const settings = new Map<string, string[]>();
  for (const [key, value] of texts.flatMap((text) => [...sectionOf(text, 'Unit'), ...serviceSettingsOf(text)]))
    settings.set(key, value === '' ? [] : [...(settings.get(key) ?? []), expand(value)]);
  const all = (key: string): string[] => (settings.get(key) ?? []).map((value) => value.replace(/^-/, ''));
  const last = (key: string): string => all(key).at(-1) ?? '';
  const isOn = (key: string): boolean => !/^(?:|no|false|off|0)$/i.test(last(key));
  const properties: Properties = {
    ...Object.fromEntries(TEXTS.filter(last).map((key) => [key, last(key)])),
    ...Object.fromEntries(SWITCHES.filter(isOn).map((key) => [key, 'yes'])),
    ...(hasTimer && { TriggeredBy: name.replace(/service$/, 'timer') }),
  };
  const split = (key: string): string[] => all(key).flatMap(splitWords);
  const below = (top: string, key: string): string[] => split(key).map((one) => `${top}/${one.split(':')[0]}`);
  const lines = [...settings].flatMap(([key, values]) => values.map((value) => [key, value] as const));
  return {
    words: wordsIn(['ExecStart', 'ExecStartPre', 'Environment'].flatMap(all).join(' ')),
    credentials: credentialSourcesOf(lines).map(({ pattern }) => pattern),
    directory: owner && ['', '~'].includes(last('WorkingDirectory')) ? owner.home : all('WorkingDirectory').at(-1),
    environmentFiles: all('EnvironmentFile'),
    source: all('SourcePath').at(-1),
    places: [...below(tops.E, 'ConfigurationDirectory'), ...below(tops.S, 'StateDirectory')],
    runtimeDirectories: [`${tops.t}/credentials/${name}`, ...below(tops.t, 'RuntimeDirectory')],
    args: split('ExecStart'),
    variables: split('Environment'),
    startsAsRoot: owner ? owner.uid === 0 : ['', 'root', '0'].includes(last('User')) && !isOn('DynamicUser'),
    isJob: isJob(properties),
    canBeWrapped: owner === undefined && findWrapperObstacle(properties, parseCommands(texts)) === undefined,
  };
}

function splitWords(text: string): string[] {
  return (text.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map((word) => word.replaceAll(/["']/g, ''));
}

/** Returns the variables in the text of an environment file as NAME=VALUE, without quotes. */
export function parseVariables(environmentFile: string): string[] {
  return (environmentFile.match(/^[ \t]*\w+=.*/gm) ?? []).map((line) => splitWords(line).join(' '));
}

/**
 * Returns the scheduled lines of a crontab. A script in a directory such as `cron.daily` yields one line that runs the
 * script.
 */
export function parseCronFile(path: string, content: string): CronLine[] {
  if (CRON_SCRIPT.test(path)) return [{ line: 1, text: path, words: [path], directory: undefined }];
  return content.split('\n').flatMap((text, at) => {
    if (!/^\s*[\d*@]/.test(text)) return [];
    return { line: at + 1, text, words: wordsIn(text), directory: /\bcd\s+["']?(\/[^\s;&"']+)/.exec(text)?.[1] };
  });
}
