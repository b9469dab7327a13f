/**
 * Checks that recreating a Docker Compose service would change only its secrets, by comparing its containers with its
 * Compose files. The Compose driver (`compose.ts`) and `rollcall service connect` both use these checks.
 *
 * An obstacle is a reason not to recreate the service. `compose_differs` means that recreating it would deploy an
 * unrelated edit, and `compose_unusable` covers the other reasons here. A service's settings are a map of texts, such
 * as its environment variables, its mounts, and the files that Compose copies into it.
 */
import { realpath } from 'node:fs/promises';
import { holdsOnly } from '@rollcall/core/internal/run';
import { type Container, composeFilesOf, settingsOf } from '@rollcall/core/internal/units';
import {
  askEngine,
  isContainerData,
  listChanges,
  listContainers,
  readContainerFile,
} from '@rollcall/platforms/internal/docker';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { Obstacle } from '@rollcall/restarts/internal/units';
import { compareSettings, hasUser, type KnownSecret, versionsIn } from '../../compose/compare-settings.ts';
import { subjectOf, type Target } from '../../compose/compose-commands.ts';
import {
  COPIED,
  type ComposeConfig,
  hasHooks,
  MOUNTED,
  wantedSettings,
  withSettings,
} from '../../compose/compose-config.ts';
import { type Change, listOwnPaths, scopeOf } from '../../compose/layer-data.ts';
import { type Image, isSameImage } from '../../compose/same-image.ts';
import { findAddedNetwork, findOtherProxy } from '../../compose/unseen-changes.ts';
import {
  findCompose,
  findOtherVersion,
  isDeployed,
  readConfig,
  readProjectConfig,
  readProxies,
} from './run-compose.ts';
import { findTeamCommand } from './watch-team.ts';

/** One secret in one managed file, which is a file of the service in which the agent replaces the secret. */
export interface ServiceFile extends KnownSecret {
  readonly name: string;
  readonly path: string;
  readonly secret: string;
  /** A number that encodes which versions the file contains (see `holdingOf`). Absent until the file is managed. */
  readonly holding?: number | undefined;
}

interface Project {
  readonly compose: readonly string[];
  readonly config: ComposeConfig;
}

/** The comparison of a service's containers with its Compose files. */
export interface Reading {
  /** The Compose command and configuration. Absent if the service reads its secrets only from mounted files. */
  readonly project?: Project;
  /** The same, if the service has lifecycle hooks. Compose then stops and starts it, even if it is not recreated. */
  readonly withHooks?: Project | undefined;
  /** The settings that the Compose files specify. */
  readonly wanted: ReadonlyMap<string, string>;
  /** The settings of each container. */
  readonly actual: readonly ReadonlyMap<string, string>[];
  /** The files that are not mounted into the container, so that their secrets can reach it only through settings. */
  readonly unmounted: readonly ServiceFile[];
  /** The files whose secret has different versions in a container's settings than in the Compose files. */
  readonly outdated: readonly ServiceFile[];
}

const unusable = (cause: string): Obstacle => ({ problem: 'compose_unusable', cause });
const differs = (cause: string): Obstacle => ({ problem: 'compose_differs', cause });

/** Resolves to the host paths that are mounted into a container, with symbolic links resolved where possible. */
export async function listMounted({ Mounts }: Container): Promise<string[]> {
  return Promise.all(Mounts.flatMap(({ Source }) => (Source ? realpath(Source).catch(() => Source) : [])));
}

/**
 * Compares a service's containers with its Compose files. Resolves to a `compose_unusable` obstacle if the comparison
 * needs Compose, and Compose is missing, too old, or cannot read the project.
 *
 * A service that reads its secrets only from mounted files does not have to be recreated, so its result has no
 * `project`. Pass `always` to require the project in that case too.
 */
export async function readService(
  target: Target,
  files: readonly ServiceFile[],
  always = false,
): Promise<Reading | Obstacle> {
  const { containers, service } = target;
  const mounted = await listMounted(containers[0]);
  const unmounted = files.filter(({ path }) => !mounted.some((one) => isWithin(path, one)));
  const compose = await findCompose(target);
  const config = compose && (await readConfig(compose, target));
  const wanted = config ? wantedSettings(config, service) : new Map<string, string>();
  const actual = await Promise.all(containers.map((one) => readActual(one, wanted)));
  const hasSecretInSettings = files.some((file) =>
    [wanted, ...actual].some((one) => file.hasHash || versionsIn(one, file).length > 0),
  );
  // Compose may copy a secret from an env file into the container, and only the output of Compose would show that.
  const { directory, envFiles } = composeFilesOf(containers[0]);
  const isUnknown =
    compose !== undefined && !config && files.some(({ path }) => [...envFiles, `${directory}/.env`].includes(path));
  const withHooks = config && hasHooks(config, service) ? { compose, config } : undefined;
  const needsComparison = always || hasSecretInSettings || isUnknown || unmounted.length > 0;
  if (!needsComparison)
    return { wanted: new Map(), actual: [], ...(withHooks && { withHooks, wanted, actual }), unmounted, outdated: [] };
  if (compose === undefined) return unusable('it needs Compose 2.19 or later, as `docker compose`');
  if (config === undefined) return unusable(`\`docker compose config ${service}\` fails`);
  // Also compare the versions regardless of the setting that contains them, because an edit may have renamed it.
  const lacksVersions = (settings: ReadonlyMap<string, string>, file: ServiceFile): boolean =>
    unmounted.includes(file) &&
    hasHeldVersions(wanted, file) &&
    !hasHeldVersions(settings, file) &&
    versionsIn(settings, file).length > 0;
  const outdated = new Set(
    actual.flatMap((settings) => [
      ...compareSettings(wanted, settings, files).outdated,
      ...files.filter((file) => lacksVersions(settings, file)),
    ]),
  );
  return { project: { compose, config }, withHooks, wanted, actual, unmounted, outdated: [...outdated] };
}

/**
 * Resolves to the settings of every other service of the project, in all profiles, by service name. Resolves to
 * `undefined` if Compose is missing or cannot read the project.
 */
export async function readOtherServices(target: Target): Promise<Map<string, Map<string, string>> | undefined> {
  const compose = await findCompose(target);
  const config = compose && (await readProjectConfig(compose, target));
  const others = Object.keys(config?.services ?? {}).filter((name) => name !== target.service);
  return config && new Map(others.map((name) => [name, wantedSettings(config, name)]));
}

/**
 * Returns whether the settings contain the versions that the file contains. Also returns true if that cannot be
 * checked, because the file is not managed yet or contains a hash of the secret.
 */
function hasHeldVersions(settings: ReadonlyMap<string, string>, file: ServiceFile): boolean {
  return file.holding === undefined || file.hasHash || holdsOnly(file.holding, versionsIn(settings, file));
}

/** Reads a container's settings, including its mounts and the copied files that `wanted` lists. */
async function readActual(container: Container, wanted: ReadonlyMap<string, string>): Promise<Map<string, string>> {
  const actual = settingsOf(container);
  for (const { Source, Destination } of container.Mounts) actual.set(MOUNTED + Destination, Source);
  for (const path of listCopied(wanted)) {
    // The file may be missing, because Compose copies it only when it starts the container.
    const content = await readContainerFile(container, path);
    if (content !== undefined) actual.set(COPIED + path, content.toString());
  }
  return actual;
}

/** Lists the paths in the container to which Compose copies files. */
function listCopied(wanted: ReadonlyMap<string, string>): string[] {
  return [...wanted.keys()].flatMap((key) => (key.startsWith(COPIED) ? key.slice(COPIED.length) : []));
}

/**
 * Resolves to the first reason why the service cannot be restarted safely, or to `undefined` if there is none. Data in
 * the container's writable layer is checked separately, with `listLayerData`.
 */
export async function findObstacle(
  target: Target,
  files: readonly ServiceFile[],
  reading: Reading,
): Promise<Obstacle | undefined> {
  const cause = findLostFile(files, reading) ?? findLostUser(files, reading) ?? (await findRestartConflict(target));
  if (cause !== undefined) return unusable(cause);
  return findUndeployedEdit(target, files, reading);
}

/** Describes a file whose versions of a secret would not all reach a new container, if there is one. */
function findLostFile(files: readonly ServiceFile[], { wanted, unmounted }: Reading): string | undefined {
  const isMounted = (secret: string): boolean => files.some((one) => one.secret === secret && !unmounted.includes(one));
  const [lost] = [...Map.groupBy(files, ({ secret }) => secret)].flatMap(([secret, same]) => {
    return isMounted(secret) || same.some((file) => hasHeldVersions(wanted, file)) ? [] : same;
  });
  return lost && `it would not receive every version of ${lost.secret} that ${lost.path} contains`;
}

/** Describes a login whose password would reach a new container without the matching user name, if there is one. */
function findLostUser(files: readonly ServiceFile[], { wanted, unmounted }: Reading): string | undefined {
  // The agent writes the files of one login one after another, so check only once they contain the same versions.
  const isSettled = (file: ServiceFile): boolean =>
    files.every(({ secret, holding }) => secret !== file.secret || holding === file.holding);
  const lost = unmounted.find((file) => isSettled(file) && !hasUser(wanted, file, file.holding));
  return lost && `it would not receive the user name that goes with the password of ${lost.secret}`;
}

/**
 * Describes why the containers cannot be stopped safely, if they are paused, an attached `docker compose up` runs them,
 * or another container shares their namespaces.
 */
async function findRestartConflict(target: Target): Promise<string | undefined> {
  const { containers } = target;
  if (containers.some(({ State }) => State.Status === 'paused')) return 'it is paused';
  if (findTeamCommand(subjectOf(target)) === 'attaches')
    return (
      'its project runs under `docker compose up` without -d, which could exit when the container stops; ' +
      'start the project with -d'
    );
  const names = containers.flatMap(({ Id, Name }) => [Id, Name.slice(1)]).map((one) => `container:${one}`);
  const all = await listContainers();
  const sharingContainer = all.find(({ HostConfig: { NetworkMode, PidMode, IpcMode } }) =>
    [NetworkMode, PidMode, IpcMode].some((mode) => names.includes(mode)),
  );
  return (
    sharingContainer &&
    `${sharingContainer.Name.slice(1)} shares its network, PID or IPC namespace, and would lose it in a restart`
  );
}

/**
 * Resolves to an obstacle if recreating the service would change more than its secrets: its image, a file, a proxy
 * variable, another setting, or its networks. To ignore the rotation's own changes, it asks Compose about a copy of the
 * configuration that contains the container's current secrets.
 */
async function findUndeployedEdit(
  target: Target,
  files: readonly ServiceFile[],
  reading: Reading,
): Promise<Obstacle | undefined> {
  const {
    wanted,
    actual: [actual = new Map<string, string>()],
  } = reading;
  // Hooks are read from the Compose files and may run the image, so even a restart with hooks could deploy an edit.
  const project = reading.project ?? reading.withHooks;
  if (project === undefined) return undefined;
  const { compose, config } = project;
  const image = await readUnchangedImage(target.containers[0]);
  if (image === undefined) return differs(`the image ${target.containers[0].Config.Image} has changed`);
  const { formerSettings, editedFile } = compareSettings(wanted, actual, files);
  if (editedFile !== undefined) return differs(`${editedFile} has changed`);
  const proxy = reading.project && findOtherProxy({ wanted, actual }, image.Config.Env ?? [], await readProxies());
  if (proxy !== undefined)
    return unusable(`root's Docker configuration would change its ${proxy}; set that variable in the Compose file`);
  const inHooks = [...formerSettings].flatMap(([key, former]) => {
    const text = wanted.get(key) ?? '';
    return files.some((file) => versionsIn(new Map([[key, text]]), file).length > 0) ? [[text, former] as const] : [];
  });
  const verdict = await isDeployed(
    compose,
    target,
    withSettings(config, target.service, formerSettings, new Map(inHooks)),
  );
  if (verdict === undefined) return unusable(`\`docker compose --dry-run up ${target.service}\` fails`);
  if (!verdict) {
    const version = await findOtherVersion(compose, target);
    return differs(
      `its settings have changed${version ? `, or Compose ${version} read them differently when it created the container` : ''}`,
    );
  }
  const network = reading.project && findAddedNetwork(target, config);
  return network === undefined
    ? undefined
    : unusable(`it would lose the network ${network}; add that network to its Compose file`);
}

/**
 * Resolves to the image that the container's image name refers to now. Resolves to `undefined` if there is no such
 * image, or if it differs from the image that the container runs.
 */
async function readUnchangedImage(container: Container): Promise<Image | undefined> {
  const named = await askEngine<Image>(`/images/${container.Config.Image}/json?manifests=1`);
  if (named === undefined || named.Id === container.Image) return named;
  return isSameImage(container, named, await askEngine<Image>(`/images/${container.Image}/json`)) ? named : undefined;
}

/**
 * Lists up to `most` paths in the containers' writable layers whose data would be lost if the service were recreated.
 * Skips mounts, files that Compose copies in, and `discards`, the paths that an operator has agreed to lose. The list
 * is empty if the service does not have to be recreated.
 */
export async function listLayerData(
  { containers }: Target,
  { project, wanted }: Reading,
  discards: readonly string[],
  most: number,
): Promise<string[]> {
  const found: string[] = [];
  for (const container of project === undefined ? [] : containers) {
    const changes = await listChanges<Change>(container);
    const mounts = container.Mounts.map(({ Destination }) => Destination);
    for (const path of listOwnPaths(changes, [...discards, ...mounts, ...listCopied(wanted)])) {
      if (found.length >= most) break;
      if (!found.some((one) => isWithin(path, one)) && (await isContainerData(container, path)))
        found.push(scopeOf(path, changes));
    }
  }
  return found;
}
