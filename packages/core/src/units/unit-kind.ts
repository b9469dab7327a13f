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

const MS_PER: Readonly<Record<string, number>> = {
  us: 0.001,
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};

/** Reads `1min 30s`. `infinity` counts as a week, and so does each longer unit. */
export function parseTimeSpan(text: string): number {
  const parts = text.split(' ').map((part) => {
    const [, count = '1', unit = ''] = /^([\d.]+)?([a-z]*)$/.exec(part) ?? [];
    return Number(count) * (unit === '' ? 0 : (MS_PER[unit] ?? 604_800_000));
  });
  return Math.ceil(parts.reduce((sum, ms) => sum + ms, 0));
}

/** The files that systemd reads for the unit: its own file, and then its drop-ins. */
export function unitFilesOf({ FragmentPath = '', DropInPaths = '' }: Properties): string[] {
  return [FragmentPath, ...splitWords(DropInPaths)];
}

/**
 * When the present run began, on the wall clock, or 0 if systemd does not say. `uptimeMs` is the kernel's monotonic clock.
 * That clock stands still while a machine is suspended, and the other timestamp has only seconds, so the earlier counts.
 */
export function startOf(properties: Properties, nowMs: number, uptimeMs: number): number {
  const precise = nowMs - uptimeMs + Number(properties['InactiveExitTimestampMonotonic']) / 1_000;
  return Math.min(precise, Date.parse(properties['InactiveExitTimestamp'] ?? '') + 1_000) || 0;
}
