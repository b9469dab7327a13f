/** Reads what a Docker engine says about a container, and names the Compose service that it belongs to. */
import { hash } from 'node:crypto';

type Texts = Readonly<Record<string, string>>;

/** The fields of the engine's `GET /containers/ID/json` that Rollcall uses. */
export interface Container {
  readonly Id: string;
  /** With a leading slash. */
  readonly Name: string;
  /** The id of its image. */
  readonly Image: string;
  /** The manifest of its platform in that image. Only the containerd store of Docker 28 and later reports it. */
  readonly ImageManifestDescriptor?: { readonly digest: string } | null;
  readonly RestartCount: number;
  readonly State: {
    readonly Status: 'created' | 'running' | 'paused' | 'restarting' | 'removing' | 'exited' | 'dead';
    readonly Pid: number;
    readonly ExitCode: number;
    /** Why the engine could not start it. */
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
    /** By `PORT/tcp`: where the host publishes it. */
    readonly Ports: Readonly<Record<string, readonly Record<'HostIp' | 'HostPort', string>[] | null>> | null;
  };
}

interface Mount {
  readonly Type: string;
  readonly Source: string;
  readonly Destination: string;
  /** The container may write there. */
  readonly RW?: boolean;
}

interface Attachment {
  readonly Aliases?: readonly string[] | null;
  /** Differs for each start, and is empty while the container is stopped. */
  readonly EndpointID?: string;
  readonly IPAddress: string;
  readonly IPPrefixLen?: number;
  readonly Gateway?: string;
  readonly GlobalIPv6Address?: string;
  /** Has an address only if the container's settings choose one. */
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
  /** From `--env-file`. Without any, Compose reads `.env` in the directory. */
  readonly envFiles: readonly string[];
}

const LABEL = 'com.docker.compose';
const UNIT = /^compose:([a-z\d][\w-]{0,99})\/(\w[\w.-]{0,99})$/;

export function isComposeUnit(unit: string): boolean {
  return unit.startsWith('compose:');
}

/** A unit has the form `compose:PROJECT/SERVICE`. */
export function parseComposeUnit(unit: string): ComposeService | undefined {
  const [, project, service] = UNIT.exec(unit) ?? [];
  return project && service ? { project, service } : undefined;
}

/** `undefined` for a container of `docker run` or `compose run`, which Compose would not create again. */
export function composeUnitOf({ Config: { Labels } }: Container): string | undefined {
  const unit = `compose:${Labels?.[`${LABEL}.project`] ?? ''}/${Labels?.[`${LABEL}.service`] ?? ''}`;
  return Labels?.[`${LABEL}.oneoff`] === 'False' && UNIT.test(unit) ? unit : undefined;
}

export function labelsOf({ project, service }: ComposeService): string[] {
  return [`${LABEL}.project=${project}`, `${LABEL}.service=${service}`, `${LABEL}.oneoff=False`];
}

/** An interrupted recreation leaves two containers with the same number. */
export function countReplicas(containers: readonly Container[]): number {
  return new Set(containers.map(({ Config }) => Config.Labels?.[`${LABEL}.container-number`])).size;
}

export function composeFilesOf({ Config: { Labels } }: Container): ComposeFiles {
  const directory = Labels?.[`${LABEL}.project.working_dir`] ?? '';
  const paths = (name: string): string[] =>
    (Labels?.[`${LABEL}.project.${name}`]?.split(',') ?? [])
      .filter(Boolean)
      .map((path) => (path.startsWith('/') ? path : `${directory}/${path}`));
  return { directory, composeFiles: paths('config_files'), envFiles: paths('environment_file') };
}

/** What a container has been given at its creation, and keeps through every restart. The keys are like `environment.NAME`. */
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

export function isRunning({ State }: Container): boolean {
  return State.Status === 'running' || State.Status === 'paused';
}

/** Differs for each start, like the invocation id of a unit. */
export function invocationOf({ Id, State }: Container): string {
  return hash('sha256', `${Id} ${State.StartedAt}`).slice(0, 32);
}

/** Whether a container runs the server of its image although it names no program. The official images pass it a command of only flags. */
export function runsServerOfImage(entrypoint: string, command: string): boolean {
  return /(?:^|\/)docker-entrypoint\.sh$/.test(entrypoint) && command.startsWith('-');
}
