/**
 * Interprets what the Docker engine reports about a container, and identifies the Compose service that it belongs to.
 * Rollcall restarts Compose services much as it restarts systemd units, so it identifies each one by a unit name of the
 * form `compose:PROJECT/SERVICE`.
 */
import { hash } from 'node:crypto';

type Texts = Readonly<Record<string, string>>;

/** The fields of the engine's `GET /containers/ID/json` that Rollcall uses. */
export interface Container {
  readonly Id: string;
  /** The container's name, with a leading slash. */
  readonly Name: string;
  /** The id of its image. */
  readonly Image: string;
  /**
   * The manifest for the container's platform in that image. Only Docker 28 and later report it, with the containerd
   * image store.
   */
  readonly ImageManifestDescriptor?: { readonly digest: string } | null;
  readonly RestartCount: number;
  readonly State: {
    readonly Status: 'created' | 'running' | 'paused' | 'restarting' | 'removing' | 'exited' | 'dead';
    readonly Pid: number;
    readonly ExitCode: number;
    /** Why the engine could not start the container, or the empty string. */
    readonly Error: string;
    readonly StartedAt: string;
    readonly Health?: { readonly Status: 'none' | 'starting' | 'healthy' | 'unhealthy' } | null;
  };
  readonly Config: {
    /** The name of its image. */
    readonly Image: string;
    readonly WorkingDir: string;
    readonly Env: readonly string[] | null;
    readonly Cmd: readonly string[] | null;
    readonly Entrypoint: readonly string[] | null;
    readonly Labels: Texts | null;
    readonly Healthcheck?: { readonly Test?: readonly string[] | null } | null;
    readonly Shell?: readonly string[] | null;
    readonly StopTimeout?: number | null;
  };
  readonly HostConfig: {
    readonly NetworkMode: string;
    readonly PidMode: string;
    readonly IpcMode: string;
    readonly RestartPolicy: { readonly Name: string };
    readonly LogConfig: { readonly Config: Texts | null };
  };
  readonly Mounts: readonly Mount[];
  readonly NetworkSettings: {
    readonly Networks: Readonly<Record<string, Attachment>> | null;
    /** The host addresses at which each port is published, keyed by `PORT/tcp`. */
    readonly Ports: Readonly<Record<string, readonly Record<'HostIp' | 'HostPort', string>[] | null>> | null;
  };
}

interface Mount {
  readonly Type: string;
  readonly Source: string;
  readonly Destination: string;
  /** Whether the container may write to the mount. */
  readonly RW?: boolean;
}

/** A container's connection to one network. */
interface Attachment {
  readonly Aliases?: readonly string[] | null;
  /** Differs for each start, and is empty while the container is stopped. */
  readonly EndpointID?: string;
  readonly IPAddress: string;
  readonly IPPrefixLen?: number;
  readonly Gateway?: string;
  readonly GlobalIPv6Address?: string;
  /** Contains an address only if the container is configured with a static one. */
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
}

export interface ComposeService {
  readonly project: string;
  readonly service: string;
}

/** The arguments with which Compose has created a container. */
export interface ComposeFiles {
  readonly directory: string;
  readonly composeFiles: readonly string[];
  /** The files given with `--env-file`. If there are none, Compose reads `.env` in `directory`. */
  readonly envFiles: readonly string[];
}

const LABEL = 'com.docker.compose';
const UNIT = /^compose:([a-z\d][\w-]{0,99})\/(\w[\w.-]{0,99})$/;

/** Returns whether a unit name begins with `compose:`. It does not validate the rest. */
export function isComposeUnit(unit: string): boolean {
  return unit.startsWith('compose:');
}

/** Splits a unit name of the form `compose:PROJECT/SERVICE`. Returns `undefined` for any other text. */
export function parseComposeUnit(unit: string): ComposeService | undefined {
  const [, project, service] = UNIT.exec(unit) ?? [];
  return project && service ? { project, service } : undefined;
}

/**
 * Returns the unit name of a container's Compose service. Returns `undefined` if its labels form no valid name, and for
 * a container from `docker run` or `docker compose run`, which Compose would not recreate.
 */
export function composeUnitOf({ Config: { Labels } }: Container): string | undefined {
  const unit = `compose:${Labels?.[`${LABEL}.project`] ?? ''}/${Labels?.[`${LABEL}.service`] ?? ''}`;
  return Labels?.[`${LABEL}.oneoff`] === 'False' && UNIT.test(unit) ? unit : undefined;
}

/** Returns the label filters that select the containers of a service, except those of `docker compose run`. */
export function labelsOf({ project, service }: ComposeService): string[] {
  return [`${LABEL}.project=${project}`, `${LABEL}.service=${service}`, `${LABEL}.oneoff=False`];
}

/**
 * Returns the number of replicas among the containers of one service. It counts distinct container numbers, because an
 * interrupted recreation leaves two containers with the same number.
 */
export function countReplicas(containers: readonly Container[]): number {
  return new Set(containers.map(({ Config }) => Config.Labels?.[`${LABEL}.container-number`])).size;
}

/** Reads the project directory and files from a container's labels. Relative paths are resolved in that directory. */
export function composeFilesOf({ Config: { Labels } }: Container): ComposeFiles {
  const directory = Labels?.[`${LABEL}.project.working_dir`] ?? '';
  const paths = (name: string): string[] =>
    (Labels?.[`${LABEL}.project.${name}`]?.split(',') ?? [])
      .filter(Boolean)
      .map((path) => (path.startsWith('/') ? path : `${directory}/${path}`));
  return { directory, composeFiles: paths('config_files'), envFiles: paths('environment_file') };
}

/**
 * Returns the settings that a container received at its creation, and that a restart does not change: environment,
 * command, entrypoint, labels, health check and logging options. The keys look like `environment.NAME` or `command.0`.
 */
export function settingsOf({ Config, HostConfig }: Container): Map<string, string> {
  const variables = (Config.Env ?? []).flatMap((line) => (line.includes('=') ? [line.split(/=(.*)/s, 2)] : []));
  const parts = {
    environment: Object.fromEntries(variables) as Texts,
    command: Config.Cmd,
    entrypoint: Config.Entrypoint,
    labels: Config.Labels,
    healthcheck: Config.Healthcheck?.Test,
    logging: HostConfig.LogConfig.Config,
  };
  return new Map(
    Object.entries(parts).flatMap(([part, texts]) =>
      Object.entries(texts ?? {}).map(([key, text]) => [`${part}.${key}`, text]),
    ),
  );
}

/** Returns whether the container is running or paused. */
export function isRunning({ State }: Container): boolean {
  return State.Status === 'running' || State.Status === 'paused';
}

/** Returns an id that differs for each start of a container, like the invocation id of a systemd unit. */
export function invocationOf({ Id, State }: Container): string {
  return hash('sha256', `${Id} ${State.StartedAt}`).slice(0, 32);
}

/**
 * Returns whether a container runs its image's default server, although its command specifies no program. In the
 * official images, `docker-entrypoint.sh` passes a command that begins with a flag to that server.
 */
export function runsServerOfImage(entrypoint: string, command: string): boolean {
  return /(?:^|\/)docker-entrypoint\.sh$/.test(entrypoint) && command.startsWith('-');
}
