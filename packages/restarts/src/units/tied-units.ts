/** Finds the units that systemd stops and restarts together with a unit, because they have `Requires`, `Requisite`, `BindsTo` or `PartOf` on it. */
import { isJob, type Properties, parseUserUnit, splitWords } from '@rollcall/core/internal/units';

const DEPENDENTS = ['RequiredBy', 'RequisiteOf', 'BoundBy', 'ConsistsOf'] as const;
const RUNNING = ['active', 'reloading', 'refreshing', 'activating'];
/** A user chooses what their systemd reports, and each question to it starts a temporary unit. */
const MAX_TIED_USER_UNITS = 16;

/**
 * Resolves to the properties of each running daemon or target that is tied to `unit`, directly or through others, and to
 * those of each unit in `known` that still exists. Resolves to `undefined` if systemd does not answer. `properties` are those of `unit`.
 */
export async function findTiedUnits(
  systemd: { show(unit: string): Promise<Properties | undefined> },
  unit: string,
  properties: Properties,
  known: readonly string[] = [],
): Promise<Map<string, Properties> | undefined> {
  const discovers = properties['ActiveState'] !== undefined;
  const limit = parseUserUnit(unit) === undefined ? Number.POSITIVE_INFINITY : MAX_TIED_USER_UNITS;
  const candidates = new Set([...known, ...listDependents(unit, properties)]);
  const tied = new Map<string, Properties>();
  let asked = 0;
  for (const candidate of candidates) {
    if (candidate === unit) continue;
    asked += 1;
    if (asked > limit) break;
    const shown = await systemd.show(candidate);
    if (shown === undefined) return undefined;
    const isAboutToStart = shown['ActiveState'] === 'inactive' && shown['Job'] !== undefined;
    // systemd passes a restart on only through units that are running.
    const isRunning =
      isAboutToStart || (RUNNING.includes(shown['ActiveState'] ?? '') && !shown['SubState']?.includes('auto-restart'));
    const isRemoved = !isRunning && ['not-found', 'masked'].includes(shown['LoadState'] ?? '');
    if ((known.includes(candidate) && !isRemoved) || (isRunning && !isJob(shown))) tied.set(candidate, shown);
    if (isRunning && discovers) for (const next of listDependents(unit, shown)) candidates.add(next);
  }
  return tied;
}

/** Returns the units that depend directly on the one with these properties, named in the same way as `unit`. */
function listDependents(unit: string, properties: Properties): string[] {
  const names = DEPENDENTS.flatMap((key) => splitWords(properties[key] ?? ''));
  const user = parseUserUnit(unit)?.user;
  if (user === undefined) return names;
  return names.map((name) => `user:${user}:${name}`).filter((name) => parseUserUnit(name) !== undefined);
}
