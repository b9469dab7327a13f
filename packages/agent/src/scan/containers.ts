/**
 * Converts Docker and Podman containers to one common description, so that the scan of this host can search their
 * settings and mounts for copies of tokens. Docker's data comes from inspecting the container. Podman has no daemon to
 * ask, so its data comes from `conmon`, the monitor process beside each container, and from the OCI runtime's
 * `config.json`.
 */
import { basename } from 'node:path';
import {
  type ComposeFiles,
  type Container,
  composeFilesOf,
  composeUnitOf,
  isRunning,
  settingsOf,
} from '@rollcall/core/internal/units';
import type { RunningProcess } from './process-owners.ts';
import type { TokenCopy } from './search.ts';

export interface ContainerMount {
  readonly source: string;
  readonly destination: string;
}

export interface SeenContainer {
  readonly id: string;
  readonly name: string;
  /** `compose:PROJECT/SERVICE`, `docker:NAME` or `podman:NAME`. */
  readonly place: string;
  readonly image: string;
  /** The id of its first process, or `undefined` while it is stopped. */
  readonly pid: number | undefined;
  /** The processes that run in it. */
  readonly members: readonly RunningProcess[];
  /** Its configuration, with keys as in `settingsOf`, such as `environment.NAME` and `command.0`. */
  readonly settings: ReadonlyMap<string, string>;
  readonly mounts: readonly ContainerMount[];
  /** Its working directory, inside it. */
  readonly directory: string;
  /** The files of its Compose project. Absent if it is not a Compose service. */
  readonly project?: ComposeFiles;
  /** Only for a running database server: the text of the scripts that its first start has run. */
  readonly firstScripts?: string;
  /** The systemd unit in which Podman's monitor runs. */
  readonly unit?: string | undefined;
}

/** The fields of the OCI runtime's `config.json` that a search uses. */
export interface RuntimeConfig {
  readonly process?: { readonly env?: readonly string[]; readonly args?: readonly string[]; readonly cwd?: string };
  readonly mounts?: readonly (Partial<ContainerMount> & { readonly type?: string })[];
}

export interface Monitor {
  readonly id: string;
  readonly name: string;
  /** The folder with `config.json`. */
  readonly bundle: string;
}

/**
 * Returns the ids of the containers that a process runs in, given the text of its /proc/PID/cgroup. A nested container
 * has several. The cgroup of Podman's monitor also contains an id, which is ignored because the monitor runs outside.
 */
export function containersOfCgroup(text: string): string[] {
  return [...new Set(text.match(/(?<!conmon-|[\da-f])[\da-f]{64}(?![\da-f])/g))];
}

/**
 * Describes a Docker container. Returns `undefined` if it belongs to Kubernetes, because operators do not recreate
 * those by hand.
 */
export function describeDocker(container: Container, processes: readonly RunningProcess[]): SeenContainer | undefined {
  const { Id: id, Name, State, Config, Mounts } = container;
  if (Config.Labels?.['io.kubernetes.pod.uid'] !== undefined) return undefined;
  const name = Name.slice(1);
  const service = composeUnitOf(container);
  return {
    ...{ id, name, place: service ?? `docker:${name}`, image: Config.Image, directory: Config.WorkingDir },
    pid: isRunning(container) && State.Pid > 0 ? State.Pid : undefined,
    members: membersOf(id, processes),
    settings: settingsOf(container),
    mounts: Mounts.flatMap(({ Source: source, Destination: destination }) => (source ? { source, destination } : [])),
    ...(service !== undefined && { project: composeFilesOf(container) }),
  };
}

/**
 * Returns the container that a `conmon` process of Podman monitors, or `undefined` for any other process. That includes
 * the monitor of an exec session, and CRI-O's `conmon`, which has no exit command.
 */
export function readMonitor({ name: program, args }: RunningProcess): Monitor | undefined {
  const after = (flag: string): string => (args.includes(flag) ? (args[args.indexOf(flag) + 1] ?? '') : '');
  const id = after('-c');
  const name = after('-n');
  const bundle = after('-b');
  const isPodman = program === 'conmon' && basename(after('--exit-command')) === 'podman';
  return isPodman && /^\w[\w.-]*$/.test(name) && !args.includes('--exec-attach') ? { id, name, bundle } : undefined;
}

/**
 * Describes a Podman container, with only those bind mounts that Podman has not created itself. Returns `undefined` if
 * the container's first process is not running.
 */
export function describePodman(
  conmon: RunningProcess,
  { id, name, bundle }: Monitor,
  { process: started = {}, mounts = [] }: RuntimeConfig,
  processes: readonly RunningProcess[],
): SeenContainer | undefined {
  const members = membersOf(id, processes);
  const first = members.find(({ parent }) => parent === conmon.pid);
  if (first === undefined) return undefined;
  const variables = (started.env ?? []).map((line) => line.split(/=(.*)/s, 2));
  return {
    ...{ id, name, place: `podman:${name}`, image: '', directory: started.cwd ?? '' },
    ...{ pid: first.pid, members, unit: conmon.unit },
    settings: new Map([
      ...variables.map(([key, text = '']) => [`environment.${key}`, text] as const),
      ...(started.args ?? []).map((text, at) => [`command.${at}`, text] as const),
    ]),
    mounts: mounts.flatMap(({ type, source = '', destination = '' }) =>
      type === 'bind' && !source.startsWith(bundle) ? { source, destination } : [],
    ),
  };
}

function membersOf(id: string, processes: readonly RunningProcess[]): RunningProcess[] {
  return processes.filter(({ containers }) => containers?.includes(id));
}

/**
 * Returns the values of the settings in the given groups, such as `command`, one per line. Without `parts`, returns all
 * values.
 */
export function formatSettings({ settings }: Pick<SeenContainer, 'settings'>, ...parts: string[]): string {
  const chosen = [...settings].filter(([key]) => parts.length === 0 || parts.includes(key.split('.')[0] ?? ''));
  return chosen.map(([, text]) => text).join('\n');
}

/**
 * Returns whether the file is Docker's own copy of the settings of one of these containers. Docker's data directory may
 * be in a searched path.
 */
export function isEngineRecord(path: string, containers: readonly SeenContainer[]): boolean {
  return path.endsWith('/config.v2.json') && containers.some(({ id }) => path.includes(`/containers/${id}/`));
}

/**
 * Returns whether the copy was found in this container. All copies in a running container carry the id of its first
 * process. Those in a stopped one are matched by `place`.
 */
export function isInContainer({ pid, place }: TokenCopy, container: SeenContainer): boolean {
  return pid === container.pid && (pid !== undefined || place === container.place);
}
