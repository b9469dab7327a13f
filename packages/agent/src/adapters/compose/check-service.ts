/** Compares a Compose service with its files, and finds what keeps a rotation from changing only its secrets. */
import { realpath } from 'node:fs/promises';
import { holdsOnly } from '@rollcall/core/internal/run';
import { type Container, settingsOf } from '@rollcall/core/internal/units';
import { askEngine, isContainerData, listContainers, readContainerFile } from '@rollcall/platforms/internal/docker';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import { compareSettings, type KnownSecret, versionsIn } from '../../compose/compare-settings.ts';
import type { Target } from '../../compose/compose-commands.ts';
import { COPIED, type ComposeConfig, formatWith, MOUNTED, wantedSettings } from '../../compose/compose-config.ts';
import { type Change, listOwnPaths, scopeOf } from '../../compose/layer-data.ts';
import type { Obstacle } from '../../units/unit-facts.ts';
import { findCompose, isDeployed, readConfig } from './run-compose.ts';

/** One secret in one file of the service. */
export interface ServiceFile extends KnownSecret {
  readonly name: string;
  readonly path: string;
  readonly secret: string;
  /** Absent before the agent manages the file. */
  readonly holding?: number | undefined;
}

export interface Reading {
  /** Absent if the service gets its secrets only from mounted files. */
  readonly project?: { readonly compose: readonly string[]; readonly config: ComposeConfig };
  /** What its files ask for, and what each container has. */
  readonly wanted: ReadonlyMap<string, string>;
  readonly actual: readonly ReadonlyMap<string, string>[];
  readonly unmounted: readonly ServiceFile[];
  readonly outdated: readonly ServiceFile[];
}

/** Listing a layer reads all files of the image. */
const CHANGES_MS = 120_000;

const unusable = (cause: string): Obstacle => ({ problem: 'compose_unusable', cause });

export async function listMounted({ Mounts }: Container): Promise<string[]> {
  return Promise.all(Mounts.flatMap(({ Source }) => (Source ? realpath(Source).catch(() => Source) : [])));
}

/** With `always`, it also asks Compose about a service that seems to have only mounted secrets. */
export async function readService(
  target: Target,
  files: readonly ServiceFile[],
  always = false,
): Promise<Reading | Obstacle> {
  const { containers, service } = target;
  const mounted = await listMounted(containers[0]);
  const unmounted = files.filter(({ path }) => !mounted.some((one) => isWithin(path, one)));
  const isSet = files.some((file) => file.hasHash || versionsIn(settingsOf(containers[0]), file).length > 0);
  const compose = always || isSet || unmounted.length > 0 ? await findCompose(target) : null;
  if (compose === null) return { wanted: new Map(), actual: [], unmounted, outdated: [] };
  if (compose === undefined) return unusable('it needs Compose 2.19 or later, as `docker compose`');
  const config = await readConfig(compose, target);
  if (config === undefined) return unusable(`\`docker compose config ${service}\` fails`);
  const wanted = wantedSettings(config, service);
  const actual = await Promise.all(containers.map((one) => readActual(one, wanted)));
  const outdated = new Set(actual.flatMap((one) => compareSettings(wanted, one, files).outdated));
  return { project: { compose, config }, wanted, actual, unmounted, outdated: [...outdated] };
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
  const cause = findLostFile(files, reading) ?? (await findTie(target));
  if (cause !== undefined) return unusable(cause);
  const edit = await findEdit(target, files, reading);
  return edit === undefined ? undefined : { problem: 'compose_differs', cause: edit };
}

/** A new container would not have what the agent has written. */
function findLostFile(files: readonly ServiceFile[], { wanted, unmounted }: Reading): string | undefined {
  const isMounted = (secret: string): boolean => files.some((one) => one.secret === secret && !unmounted.includes(one));
  const [lost] = [...Map.groupBy(files, ({ secret }) => secret)].flatMap(([secret, same]) => {
    const arrives = (file: ServiceFile): boolean =>
      file.holding === undefined || file.hasHash || holdsOnly(file.holding, versionsIn(wanted, file));
    return isMounted(secret) || same.some(arrives) ? [] : same;
  });
  return lost && `it does not get each version of ${lost.secret} that ${lost.path} has`;
}

async function findTie({ containers }: Target): Promise<string | undefined> {
  if (containers.some(({ State }) => State.Status === 'paused')) return 'it is paused';
  const names = containers.flatMap(({ Id, Name }) => [Id, Name.slice(1)]).map((one) => `container:${one}`);
  const sharer = (await listContainers()).find(({ HostConfig: { NetworkMode, PidMode, IpcMode } }) =>
    [NetworkMode, PidMode, IpcMode].some((mode) => names.includes(mode)),
  );
  return sharer && `${sharer.Name.slice(1)} shares its network or processes, and would lose them`;
}

/** Compose judges the files as they would be with the container's own secrets. */
async function findEdit(target: Target, files: readonly ServiceFile[], reading: Reading): Promise<string | undefined> {
  const { project, wanted, actual } = reading;
  if (project === undefined) return undefined;
  const [{ Config, Image }] = target.containers;
  const image = await askEngine<{ Id: string }>(`/images/${Config.Image}/json`);
  if (image?.Id !== Image) return `the image ${Config.Image} has changed`;
  const { formerSettings, editedFile } = compareSettings(wanted, actual[0] ?? new Map(), files);
  if (editedFile !== undefined) return `${editedFile} has changed`;
  const former = formatWith(project.config, target.service, formerSettings);
  return (await isDeployed(project.compose, target, former)) ? undefined : 'its settings have changed';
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
    const changes = (await askEngine<Change[] | null>(`/containers/${container.Id}/changes`, CHANGES_MS)) ?? [];
    const mounts = container.Mounts.map(({ Destination }) => Destination);
    for (const path of listOwnPaths(changes, [...discards, ...mounts, ...listCopied(wanted)])) {
      if (found.length >= most) break;
      if (!found.some((one) => isWithin(path, one)) && (await isContainerData(container, path)))
        found.push(scopeOf(path, changes));
    }
  }
  return found;
}
