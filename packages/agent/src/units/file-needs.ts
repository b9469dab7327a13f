/** What the connected units need of one managed file. The files of a login whose user stands apart change together. */
import { namesUser } from '@rollcall/core/internal/managed-files';
import { type UnitConfig, unitReads } from '@rollcall/protocol/internal/units';
import { isStoppedByEngine, requestedOf } from '@rollcall/restarts/internal/engine';
import type { ByFile, UnitFacts, UnitMemory } from '@rollcall/restarts/internal/units';
import type { UnitNeeds } from '../managed-files/plan-file.ts';
import type { TokenFileState } from '../state/token-file-state.ts';

type Named = Pick<TokenFileState, 'name' | 'path' | 'secret'>;
type Managed = Named & Pick<TokenFileState, 'shared' | 'inFile'>;

interface Unit {
  readonly config: UnitConfig;
  readonly facts: UnitFacts | undefined;
  readonly memory: UnitMemory;
  readonly awaits: ByFile<number> | undefined;
}

/** The first file of a group changes in the turn of any reader of the group, and the others follow it. */
export function needsOf(file: Named, managed: readonly Managed[], units: readonly Unit[]): UnitNeeds {
  const readersOf = (one: Named): Unit[] => units.filter(({ config }) => unitReads(config, one));
  const same = managed.filter(({ secret }) => secret === file.secret);
  const groups = same
    .filter(({ shared }) => shared?.places.some(({ name }) => namesUser(name)))
    .map((users) => same.filter((one) => readersOf(one).some((unit) => readersOf(users).includes(unit))));
  const linked = new Set([file.name]);
  for (const name of linked)
    for (const one of groups.filter((group) => group.some((member) => member.name === name)).flat())
      linked.add(one.name);
  const members = same.filter(({ name }) => linked.has(name));
  const [first] = members;
  const all = first === undefined ? [file] : members;
  const awaited = all.flatMap((one) => readersOf(one).flatMap(({ awaits }) => awaits?.[one.name] ?? []));
  const readers = all.flatMap(readersOf);
  const isRestarting = ({ memory }: Unit): boolean => requestedOf(memory.state) !== undefined;
  const maySaveFile = ({ memory: { state } }: Unit): boolean =>
    requestedOf(state) !== undefined && (isStoppedByEngine(state) || requestedOf(state)?.name === 'restarting');
  return {
    awaits: first?.inFile && first.name !== file.name ? [first.inFile.holding] : awaited,
    isRunning: readers.some(
      (unit) =>
        !unit.facts ||
        (!unit.facts.isJob && (unit.memory.run !== undefined || isRestarting(unit) || isAboutToStart(unit.facts))),
    ),
    ...(readers.some(maySaveFile) && { isRestarting: true }),
  };
}

/** Returns whether systemd has a job for the unit, as during a boot. The daemon may have started since this observation. */
function isAboutToStart({ isQueued, hasContainers }: UnitFacts): boolean {
  return isQueued && hasContainers !== true;
}
