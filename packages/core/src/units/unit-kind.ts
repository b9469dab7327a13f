/** Reads what `systemctl show` prints about a service. */
import { splitWords } from './syntax.ts';

/** Without the empty ones. One with several values has a line for each. */
export type Properties = Readonly<Record<string, string>>;

export function parseProperties(text: string): Properties {
  const properties: Record<string, string> = {};
  for (const [, key = '', value = ''] of text.matchAll(/^(\w+)=(.+)/gm))
    properties[key] = key in properties ? `${properties[key]}\n${value}` : value;
  return properties;
}

/** A job reads its files at each run. A oneshot unit that stays active has usually started a daemon. */
export function isJob({ Type, RemainAfterExit, TriggeredBy = '', Restart }: Properties): boolean {
  return Type === 'oneshot' ? RemainAfterExit !== 'yes' : /\.timer\b/.test(TriggeredBy) && Restart !== 'always';
}

/** A job is never interrupted, and a stopped unit is never started. */
export function needsRestart(properties: Properties): boolean {
  return !isJob(properties) && ['active', 'activating', 'reloading'].includes(properties['ActiveState'] ?? '');
}

/**
 * How long a server must listen before its restart counts as proven. nginx avoids a server for 10 seconds after a refused
 * connection, and the next host must not restart before that ends.
 */
export const STAY_UP_MS = 11_000;

const TIME_UNITS: readonly (readonly [RegExp, number])[] = [
  [/^us/, 0.001],
  [/^ms/, 1],
  [/^(?:s|$)/, 1_000],
  [/^m(?:in|$)/, 60_000],
  [/^h/, 3_600_000],
  [/^d/, 86_400_000],
];

/** Reads a time limit such as `1min 30s`. Zero, `infinity` and spans of weeks mean no limit. */
export function parseTimeLimit(text: string): number {
  let totalMs = 0;
  for (const [, count, unit = ''] of text.matchAll(/([\d.]+)\s*([a-z]*)/gi))
    totalMs += Number(count) * (TIME_UNITS.find(([pattern]) => pattern.test(unit))?.[1] ?? Number.POSITIVE_INFINITY);
  return totalMs || Number.POSITIVE_INFINITY;
}

/** The files that systemd reads for the unit: its own file, and then its drop-ins. */
export function unitFilesOf({ FragmentPath = '', DropInPaths = '' }: Properties): string[] {
  return [FragmentPath, ...splitWords(DropInPaths)];
}

/** The settings of `EnvironmentFile=`, in order. A pattern may have wildcards. */
export function environmentFilesOf({ EnvironmentFiles = '' }: Properties): { pattern: string; isOptional: boolean }[] {
  return [...EnvironmentFiles.matchAll(/^(.+) \(ignore_errors=(\w+)\)$/gm)].map(([, pattern = '', ignores]) => ({
    pattern,
    isOptional: ignores === 'yes',
  }));
}

/** Without the mark that systemd puts before an optional or a default folder. */
export function workingDirectoryOf({ WorkingDirectory = '' }: Properties): string | undefined {
  return WorkingDirectory.replace(/^[!-]/, '') || undefined;
}

/** The files that a person edits. Podman's Quadlet generates the unit file anew at each `daemon-reload`. */
export function sourceFilesOf(properties: Properties): string[] {
  const [source = '', files] = [properties['SourcePath'], unitFilesOf(properties)];
  return source.endsWith('.container') ? files.with(0, source) : files;
}

/**
 * When the present run began, on the wall clock, or 0 if systemd does not say. `uptimeMs` is the kernel's monotonic clock.
 * That clock stands still while a machine is suspended, and the other timestamp has only seconds, so the earlier counts.
 */
export function startOf(properties: Properties, nowMs: number, uptimeMs: number): number {
  const precise = nowMs - uptimeMs + Number(properties['InactiveExitTimestampMonotonic']) / 1_000;
  return Math.min(precise, Date.parse(properties['InactiveExitTimestamp'] ?? '') + 1_000) || 0;
}
