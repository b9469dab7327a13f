/**
 * Determines which containers use each copy of a secret that a scan has found, for `list-programs.ts`. A copy is one
 * version of a secret in one file or process, and its `place` says where it is.
 *
 * `placeContainers` finds the copies that each container uses. `withContainers` then turns the containers into the
 * programs that the scan reports: a Compose service, a standalone container, or part of the systemd unit that starts
 * it.
 */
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
  /** Returns whether a text contains the version of the secret that `copy` refers to. */
  readonly contains: (text: string, copy: TokenCopy) => boolean;
}

/** How a container receives a copy. `guess` means only that the file is in a directory that the container mounts. */
type Use = Source | 'guess';

/** A container, with the copies that it uses. */
export interface Placed {
  readonly container: SeenContainer;
  /** The files of its Compose project, if it belongs to one. */
  readonly project: ProjectFiles | undefined;
  /** How it receives each copy, by `keyOf`. */
  readonly uses: ReadonlyMap<string, Use>;
}

/** A program outside any container: a systemd unit, a cron job, or a process that belongs to neither. */
export interface Launched extends Starter {
  readonly program: Program;
  readonly directory?: string | undefined;
  readonly isJob?: boolean;
}

/** Returns each container with its project's files and the copies that it uses. */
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

/**
 * Returns whether the copy's file is known to supply a container, or is one of a Compose project's own files. A guess
 * does not count.
 */
export function isContainerFile(copy: TokenCopy, placed: readonly Placed[]): boolean {
  return placed.some(
    ({ uses, project }) => (uses.get(keyOf(copy)) ?? 'guess') !== 'guess' || project?.own.has(copy.place),
  );
}

function keyOf({ secret, version, pid, place }: TokenCopy): string {
  return `${secret} ${version} ${pid} ${place}`;
}

/** Returns how the container receives the copy, or `undefined` if nothing shows that it does. */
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
  if (project !== undefined && suppliesContainer(copy, container, project, host)) return 'environment';
  const isDefinition = project?.own.has(copy.place) && /\.ya?ml$/.test(copy.place);
  return mount === 'folder' && copy.fileKind === undefined && !isDefinition ? 'guess' : undefined;
}

/**
 * Returns whether a file of the Compose project supplies the secret to this container. All services share these files,
 * so a file counts only if the container has the secret, or a hash that is in the file.
 */
function suppliesContainer(copy: TokenCopy, container: SeenContainer, project: ProjectFiles, host: Host): boolean {
  const { secret, place } = copy;
  if (!project.own.has(place) && !project.mentioned.has(place)) return false;
  // For a connected service, trust its list of files, which `service connect` obtained from Compose. If a file is
  // missing from that list, the container's own copy of the secret reveals it.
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

/**
 * Returns the programs of `launched`, each merged with the containers that it starts, followed by a program for each
 * remaining Compose service or container. `pids` are the processes that the scan has covered.
 */
export function withContainers(
  launched: readonly Launched[],
  placed: readonly Placed[],
  copies: readonly TokenCopy[],
  pids: readonly number[],
): Program[] {
  if (placed.length === 0) return launched.map(({ program }) => program);
  const units = launched.filter(({ program }) => program.pid === undefined);
  const composeRunners = launched.filter(runsOnlyCompose);
  const composeUnits = composeRunners.filter((one) => units.includes(one));
  const owners = Map.groupBy(
    placed,
    (one) => findStarter(one.container, units) ?? findSupplyingUnit(one, composeUnits, copies),
  );
  const isOfProject = (copy: TokenCopy): boolean =>
    copy.pid === undefined &&
    placed.some(
      ({ project, uses }) =>
        project !== undefined &&
        (uses.has(keyOf(copy)) || project.own.has(copy.place) || project.mentioned.has(copy.place)),
    );
  const ofLaunched = launched.map((launcher): Program => {
    const { program, isJob } = launcher;
    const own = program.pid === undefined ? owners.get(launcher.name) : undefined;
    const onlyPassesToCompose = (copy: TokenCopy): boolean =>
      composeRunners.includes(launcher) && (program.clueOf?.(copy) !== undefined || isOfProject(copy));
    const ownSourceOf: Program['sourceOf'] = (copy) => (onlyPassesToCompose(copy) ? undefined : program.sourceOf(copy));
    if (own === undefined) return { ...program, sourceOf: ownSourceOf };
    // Omit the addresses. A front (Rollcall's proxy) or a wrapper would take over the port of the engine's proxy, which
    // most connections bypass.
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
  return [...ofLaunched, ...[...others].map(([name, same]) => programOfContainers(name, same, pids))];
}

/** Returns whether the container runs under `docker compose up` without -d, which `service connect` refuses. */
function isAttached({ place, project }: SeenContainer, pids: readonly number[]): boolean {
  const service = parseComposeUnit(place);
  return (service && project && findTeamCommand({ ...service, ...project }, pids)) === 'attaches';
}

/**
 * Returns the name of the unit that passes the container's secret to Compose in a variable, if there is one. Only a
 * restart of that unit can change the secret.
 */
function findSupplyingUnit(
  { container, uses }: Placed,
  composeRunners: readonly Launched[],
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
  const suppliesSecret = ({ program: { sourceOf, clueOf } }: Launched): boolean =>
    inFiles.some(
      (file) =>
        fromOutside.some(({ secret }) => secret === file.secret) && sourceOf(file) && clueOf?.(file) === undefined,
    );
  return composeRunners.find((one) => runsProject(one) && suppliesSecret(one))?.name;
}

/** Describes the containers of one Compose service, or one standalone container, as a program. */
function programOfContainers(name: string, same: readonly Placed[], searched: readonly number[]): Program {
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
