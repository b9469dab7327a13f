/** Makes programs of containers: a Compose service, a container by itself, or a part of the unit that starts it. */
import { APR1, BCRYPT } from '@rollcall/core/internal/managed-files';
import { parseComposeUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { isConnected, type Program, type Source } from '../../scan/attribute-copies.ts';
import { findMount } from '../../scan/container-mounts.ts';
import { findStarter, runsOnlyCompose, type Starter } from '../../scan/container-starters.ts';
import { formatSettings, isInContainer, type SeenContainer } from '../../scan/containers.ts';
import type { ConnectedUnit, TokenCopy } from '../../scan/search.ts';
import { findTeamCommand } from '../compose/watch-team.ts';
import { listeningAddresses } from '../system/read-proc.ts';
import { createProjectFiles, type ProjectFiles } from './container-files.ts';
import type { NamedFiles } from './named-files.ts';

interface Host {
  readonly files: NamedFiles;
  readonly copies: readonly TokenCopy[];
  readonly units: readonly ConnectedUnit[];
  readonly contains: (text: string, copy: TokenCopy) => boolean;
}

/** `guess`: the file is only in a folder that the container mounts. */
type Use = Source | 'guess';

export interface Placed {
  readonly container: SeenContainer;
  readonly project: ProjectFiles | undefined;
  readonly uses: ReadonlyMap<string, Use>;
}

/** A unit, or a process without one. */
export interface Launched extends Starter {
  readonly program: Program;
  readonly directory?: string | undefined;
  readonly isJob?: boolean;
}

export function placeContainers(containers: readonly SeenContainer[], host: Host): Placed[] {
  const filesOf = createProjectFiles(host.files);
  return containers.map((container) => {
    const project = container.project && filesOf(container.project);
    const uses = host.copies.flatMap((copy) => {
      const use = findUse(container, project, copy, host);
      return use === undefined ? [] : [[keyOf(copy), use] as const];
    });
    return { container, project, uses: new Map(uses) };
  });
}

/** Whether a container has its secret from this file, and not just by a guess. */
export function isContainerFile(copy: TokenCopy, placed: readonly Placed[]): boolean {
  return placed.some(
    ({ uses, project }) => (uses.get(keyOf(copy)) ?? 'guess') !== 'guess' || project?.own.has(copy.place),
  );
}

function keyOf({ secret, version, pid, place }: TokenCopy): string {
  return `${secret} ${version} ${pid} ${place}`;
}

function findUse(
  container: SeenContainer,
  project: ProjectFiles | undefined,
  copy: TokenCopy,
  host: Host,
): Use | undefined {
  if (isInContainer(copy, container)) {
    if (copy.place !== container.place) return 'file';
    return host.contains(formatSettings(container, 'command', 'entrypoint'), copy) ? 'arguments' : 'environment';
  }
  if (copy.pid !== undefined) return undefined;
  const mount = findMount(container, copy.place);
  if (mount === 'file') return 'file';
  if (project !== undefined && setsContainer(copy, container, project, host)) return 'environment';
  const isDefinition = project?.own.has(copy.place) && /\.ya?ml$/.test(copy.place);
  return mount === 'folder' && copy.fileKind === undefined && !isDefinition ? 'guess' : undefined;
}

/** The files of a project serve all its services, so one counts only if the container has its secret, or its hash. */
function setsContainer(copy: TokenCopy, container: SeenContainer, project: ProjectFiles, host: Host): boolean {
  const { secret, place } = copy;
  if (!project.own.has(place) && !project.mentioned.has(place)) return false;
  // Connecting has asked Compose itself, and the container's own copy shows if a file is missing.
  const unit = host.units.find((one) => one.unit === container.place);
  if (unit && host.copies.some((one) => one.secret === secret && isConnected(unit, one)))
    return isConnected(unit, copy);
  const text = host.files.readText(place);
  if (!host.contains(text, copy)) {
    const hashes = [BCRYPT, APR1].flatMap((form) => formatSettings(container).match(form) ?? []);
    return hashes.some((hash) => text.replaceAll('$$', '$').includes(hash));
  }
  if (!host.copies.some((one) => one.secret === secret && isInContainer(one, container))) return false;
  const setsVariable = (line: string): boolean =>
    container.settings.has(`environment.${/^\s*(?:export\s+)?([\w.-]+)\s*[=:]/.exec(line)?.[1]}`) &&
    host.contains(line, copy);
  return project.own.has(place) || text.split('\n').some(setsVariable);
}

/** Returns the programs of `launched` with their containers, and then those of the other containers. */
export function withContainers(
  launched: readonly Launched[],
  placed: readonly Placed[],
  copies: readonly TokenCopy[],
  pids: readonly number[],
): Program[] {
  if (placed.length === 0) return launched.map(({ program }) => program);
  const units = launched.filter(({ program }) => program.pid === undefined);
  const composers = launched.filter(runsOnlyCompose);
  const feeders = composers.filter((one) => units.includes(one));
  const owners = Map.groupBy(placed, (one) => findStarter(one.container, units) ?? findFeeder(one, feeders, copies));
  const isOfProject = (copy: TokenCopy): boolean =>
    copy.pid === undefined &&
    placed.some(
      ({ project, uses }) =>
        project !== undefined &&
        (uses.has(keyOf(copy)) || project.own.has(copy.place) || project.mentioned.has(copy.place)),
    );
  const ofLaunched = launched.map((one): Program => {
    const { program, isJob } = one;
    const own = program.pid === undefined ? owners.get(one.name) : undefined;
    const passesOn = (copy: TokenCopy): boolean =>
      composers.includes(one) && (program.clueOf?.(copy) !== undefined || isOfProject(copy));
    const ownSourceOf: Program['sourceOf'] = (copy) => (passesOn(copy) ? undefined : program.sourceOf(copy));
    if (own === undefined) return { ...program, sourceOf: ownSourceOf };
    // A front or a wrapper would get the port of the engine's proxy, which most connections bypass.
    const { addresses: _addresses, ...rest } = program;
    const inside = describePlaced(own);
    return {
      ...rest,
      canMovePort: false,
      daemon: isJob ? undefined : (inside.daemon ?? program.daemon),
      sourceOf: (copy) => ownSourceOf(copy) ?? inside.sourceOf(copy),
      clueOf: (copy) => (ownSourceOf(copy) ? program.clueOf?.(copy) : inside.clueOf?.(copy)),
    };
  });
  const others = Map.groupBy(owners.get(undefined) ?? [], ({ container }) => container.place);
  return [...ofLaunched, ...[...others].map(([name, same]) => ofContainers(name, same, pids))];
}

/** `service connect` refuses such a service for the same reason. */
function isAttached({ place, project }: SeenContainer, pids: readonly number[]): boolean {
  const service = parseComposeUnit(place);
  return (service && project && findTeamCommand({ ...service, ...project }, pids)) === 'attaches';
}

/** The unit that gives Compose a secret in a variable. Only a restart of that unit can change it. */
function findFeeder(
  { container, uses }: Placed,
  composers: readonly Launched[],
  copies: readonly TokenCopy[],
): string | undefined {
  const { project } = container;
  const inFiles = copies.filter(({ pid, place }) => pid === undefined && place.startsWith('/'));
  const fromOutside = copies.filter(
    (copy) =>
      isInContainer(copy, container) && !inFiles.some((file) => file.secret === copy.secret && uses.has(keyOf(file))),
  );
  const runsProject = ({ directory, commands }: Launched): boolean =>
    [directory ?? '', ...commands.flat()].some(
      (word) => word === project?.directory || project?.composeFiles.includes(word),
    );
  const feeds = ({ program: { sourceOf, clueOf } }: Launched): boolean =>
    inFiles.some(
      (file) =>
        fromOutside.some(({ secret }) => secret === file.secret) && sourceOf(file) && clueOf?.(file) === undefined,
    );
  return composers.find((one) => runsProject(one) && feeds(one))?.name;
}

function ofContainers(name: string, same: readonly Placed[], searched: readonly number[]): Program {
  const [running] = same.filter(({ container, uses }) => container.pid !== undefined && uses.size > 0);
  const pids = running?.container.members.map(({ pid }) => pid) ?? [];
  const addresses = listeningAddresses(pids).slice(0, limits.portsPerProcess);
  const program = { name, ...(addresses.length > 0 && { addresses }), ...describePlaced(same) };
  if (same[0]?.project !== undefined) {
    const hasCopy = same.some(({ uses }) => uses.size > 0);
    return {
      kind: 'unit',
      ...program,
      ...(hasCopy && isAttached(same[0].container, searched) && { isAttached: true }),
    };
  }
  return { kind: 'container', ...program, ...(program.daemon !== undefined && { pid: program.daemon }) };
}

function describePlaced(placed: readonly Placed[]): Pick<Program, 'daemon' | 'sourceOf' | 'clueOf'> {
  const useOf = (copy: TokenCopy): Use | undefined => placed.flatMap(({ uses }) => uses.get(keyOf(copy)) ?? [])[0];
  return {
    daemon: placed.flatMap(({ container }) => container.pid ?? [])[0],
    sourceOf: (copy) => {
      const use = useOf(copy);
      return use === 'guess' ? 'file' : use;
    },
    clueOf: (copy) => (useOf(copy) === 'guess' ? 'directory' : undefined),
  };
}
