/** Compares a Compose service with its files, and finds what keeps a rotation from changing only its secrets. */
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

/** One secret in one file of the service. */
export interface ServiceFile extends KnownSecret {
  readonly name: string;
  readonly path: string;
  readonly secret: string;
  /** Absent before the agent manages the file. */
  readonly holding?: number | undefined;
}

interface Project {
  readonly compose: readonly string[];
  readonly config: ComposeConfig;
}

export interface Reading {
  /** Absent if the service gets its secrets only from mounted files. */
  readonly project?: Project;
  /** Present if the service has hooks. Compose then stops and starts it, also if its containers stay. */
  readonly withHooks?: Project | undefined;
  /** What its files ask for, and what each container has. */
  readonly wanted: ReadonlyMap<string, string>;
  readonly actual: readonly ReadonlyMap<string, string>[];
  readonly unmounted: readonly ServiceFile[];
  readonly outdated: readonly ServiceFile[];
}

const unusable = (cause: string): Obstacle => ({ problem: 'compose_unusable', cause });
const differs = (cause: string): Obstacle => ({ problem: 'compose_differs', cause });

export async function listMounted({ Mounts }: Container): Promise<string[]> {
  return Promise.all(Mounts.flatMap(({ Source }) => (Source ? realpath(Source).catch(() => Source) : [])));
}

/** With `always`, the result has the project also if the service gets its secrets only from mounted files. */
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
  const isSet = files.some((file) =>
    [wanted, ...actual].some((one) => file.hasHash || versionsIn(one, file).length > 0),
  );
  // Compose may copy a secret from such a file into the container, which only its output shows.
  const { directory, envFiles } = composeFilesOf(containers[0]);
  const isUnknown =
    compose !== undefined && !config && files.some(({ path }) => [...envFiles, `${directory}/.env`].includes(path));
  const withHooks = config && hasHooks(config, service) ? { compose, config } : undefined;
  if (!always && !isSet && !isUnknown && unmounted.length === 0)
    return { wanted: new Map(), actual: [], ...(withHooks && { withHooks, wanted, actual }), unmounted, outdated: [] };
  if (compose === undefined) return unusable('it needs Compose 2.19 or later, as `docker compose`');
  if (config === undefined) return unusable(`\`docker compose config ${service}\` fails`);
  // An edit may have renamed the setting.
  const lacks = (one: ReadonlyMap<string, string>, file: ServiceFile): boolean =>
    unmounted.includes(file) && hasHolding(wanted, file) && !hasHolding(one, file) && versionsIn(one, file).length > 0;
  const outdated = new Set(
    actual.flatMap((one) => [
      ...compareSettings(wanted, one, files).outdated,
      ...files.filter((file) => lacks(one, file)),
    ]),
  );
  return { project: { compose, config }, withHooks, wanted, actual, unmounted, outdated: [...outdated] };
}

/** The settings of each other service of the project, in all profiles. `undefined` if Compose cannot tell. */
export async function readOtherServices(target: Target): Promise<Map<string, Map<string, string>> | undefined> {
  const compose = await findCompose(target);
  const config = compose && (await readProjectConfig(compose, target));
  const others = Object.keys(config?.services ?? {}).filter((name) => name !== target.service);
  return config && new Map(others.map((name) => [name, wantedSettings(config, name)]));
}

function hasHolding(settings: ReadonlyMap<string, string>, file: ServiceFile): boolean {
  return file.holding === undefined || file.hasHash || holdsOnly(file.holding, versionsIn(settings, file));
}

async function readActual(container: Container, wanted: ReadonlyMap<string, string>): Promise<Map<string, string>> {
  const actual = settingsOf(container);
  for (const { Source, Destination } of container.Mounts) actual.set(MOUNTED + Destination, Source);
  for (const path of listCopied(wanted)) {
    // Compose copies it only when it starts the container.
    const content = await readContainerFile(container, path);
    if (content !== undefined) actual.set(COPIED + path, content.toString());
  }
  return actual;
}

function listCopied(wanted: ReadonlyMap<string, string>): string[] {
  return [...wanted.keys()].flatMap((key) => (key.startsWith(COPIED) ? key.slice(COPIED.length) : []));
}

/** Apart from the data in its layer. */
export async function findObstacle(
  target: Target,
  files: readonly ServiceFile[],
  reading: Reading,
): Promise<Obstacle | undefined> {
  const cause = findLostFile(files, reading) ?? findLostUser(files, reading) ?? (await findTie(target));
  if (cause !== undefined) return unusable(cause);
  return findEdit(target, files, reading);
}

/** A new container would not have what the agent has written. */
function findLostFile(files: readonly ServiceFile[], { wanted, unmounted }: Reading): string | undefined {
  const isMounted = (secret: string): boolean => files.some((one) => one.secret === secret && !unmounted.includes(one));
  const [lost] = [...Map.groupBy(files, ({ secret }) => secret)].flatMap(([secret, same]) => {
    return isMounted(secret) || same.some((file) => hasHolding(wanted, file)) ? [] : same;
  });
  return lost && `it would not receive every version of ${lost.secret} that ${lost.path} contains`;
}

/** A new container would have a login's password with another user. */
function findLostUser(files: readonly ServiceFile[], { wanted, unmounted }: Reading): string | undefined {
  // The files of one login change one after another.
  const isSettled = (file: ServiceFile): boolean =>
    files.every(({ secret, holding }) => secret !== file.secret || holding === file.holding);
  const lost = unmounted.find((file) => isSettled(file) && !hasUser(wanted, file, file.holding));
  return lost && `it would not receive the user name that goes with the password of ${lost.secret}`;
}

async function findTie(target: Target): Promise<string | undefined> {
  const { containers } = target;
  if (containers.some(({ State }) => State.Status === 'paused')) return 'it is paused';
  if (findTeamCommand(subjectOf(target)) === 'attaches')
    return (
      'its project runs under `docker compose up` without -d, which could exit when the container stops; ' +
      'start the project with -d'
    );
  const names = containers.flatMap(({ Id, Name }) => [Id, Name.slice(1)]).map((one) => `container:${one}`);
  const all = await listContainers();
  const sharer = all.find(({ HostConfig: { NetworkMode, PidMode, IpcMode } }) =>
    [NetworkMode, PidMode, IpcMode].some((mode) => names.includes(mode)),
  );
  return sharer && `${sharer.Name.slice(1)} shares its network, PID or IPC namespace, and would lose it in a restart`;
}

/** Compose judges the files as they would be with the container's own secrets. */
async function findEdit(
  target: Target,
  files: readonly ServiceFile[],
  reading: Reading,
): Promise<Obstacle | undefined> {
  const {
    wanted,
    actual: [actual = new Map<string, string>()],
  } = reading;
  // Hooks come from the files and may run the image, so they would deploy an edit too.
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

/** Resolves to the image that the container's settings name, unless that differs from what the container runs. */
async function readUnchangedImage(container: Container): Promise<Image | undefined> {
  const named = await askEngine<Image>(`/images/${container.Config.Image}/json?manifests=1`);
  if (named === undefined || named.Id === container.Image) return named;
  return isSameImage(container, named, await askEngine<Image>(`/images/${container.Image}/json`)) ? named : undefined;
}

/** The paths with data that a new container would lack, apart from `discards`. It lists at most `most`. */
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
