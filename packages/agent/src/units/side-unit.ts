/**
 * Generates the text of a "side unit": a oneshot systemd unit in which the agent runs a single command. The command
 * runs either as plain root, or with the user, environment variables, credentials and sandbox of an existing service,
 * which is called the "model". A "substitute" shows the command a copy of a file in place of the real one, so that it
 * can run with a different version of a secret.
 */
import {
  type Credential,
  credentialSourcesOf,
  environmentFilesOf,
  formatCommand,
  listCredentials,
  type Properties,
  rootOfSource,
  serviceSettingsOf,
  specifiersOf,
  toWord,
} from '@rollcall/core/internal/units';

/** The service whose settings the side unit copies. */
export interface Model {
  readonly properties: Properties;
  /** The contents of the service's unit file, followed by those of its drop-ins. */
  readonly texts: readonly string[];
  /** Returns the real paths of the files that currently match a path or pattern. */
  readonly resolve: (pattern: string) => readonly string[];
  /** Returns the path itself for a file, and all files below it for a folder. */
  readonly listFiles: (path: string) => readonly string[];
}

/** The command sees `copy` at `path`, and so does systemd when it loads variables and credentials. */
export interface Substitute {
  readonly path: string;
  readonly copy: string;
}

export interface SideCommand {
  readonly command: readonly string[];
  /** If absent, the command runs as root without a service's settings. */
  readonly model?: Model | undefined;
  readonly substitutes?: readonly Substitute[] | undefined;
  /** Further lines for the section `[Service]`. */
  readonly settings?: readonly string[] | undefined;
  /** Sends the command's output to the journal. By default, the output is discarded. */
  readonly isLogged?: boolean | undefined;
  /** Sends the output to this file, regardless of `isLogged`. systemd opens the file as root. */
  readonly outputPath?: string | undefined;
  /** Any user may read the unit file. systemd logs a warning for each unit file that is not world-readable. */
  readonly isPublic?: boolean | undefined;
}

/**
 * Settings that are not copied from the model, because they start, stop or supervise the service's own program, or
 * would affect the result of the command.
 */
const PROGRAM_LIFECYCLE_SETTINGS =
  /^(?:Exec(?!Paths|SearchPath)|Restart|Timeout|Watchdog|Kill|FinalKill|SendSIG|Standard|TTY|FileDescriptorStore|RuntimeMaxSec|RuntimeRandomized|StartLimit|Success|Failure|Reboot|ReloadSignal|USBFunction|OpenFile|(?:Type|ExitType|PIDFile|GuessMainPID|BusName|RemainAfterExit|NotifyAccess|Sockets|PermissionsStartOnly|RootDirectoryStartOnly)$)/;

/** Returns the text of the unit file that runs the command once. */
export function formatSideUnit(side: SideCommand): string {
  const { command, model, substitutes = [], settings = [], isLogged, outputPath } = side;
  const words = command.map((text) => toWord(text, ':'));
  const quote = (path: string): string => formatCommand({ prefix: '', words: [toWord(path, ':')] });
  return [
    '[Unit]',
    'Description=Command of the Rollcall agent',
    // Otherwise the unit would wait for the boot to finish, and systemd would refuse to start it during a shutdown.
    'DefaultDependencies=no',
    ...(model ? [`JoinsNamespaceOf=${model.properties['Id']}`] : []),
    '[Service]',
    ...(model ? copySettings(model, substitutes) : []),
    ...substitutes.map(({ path, copy }) => `BindReadOnlyPaths=${quote(copy)}:${quote(path)}`),
    ...settings,
    'Type=oneshot',
    `StandardOutput=${outputPath ? `file:${outputPath}` : isLogged ? 'journal' : 'null'}`,
    `ExecStart=${formatCommand({ prefix: ':', words })}`,
    '',
  ].join('\n');
}

/** Returns the text of an `EnvironmentFile` that sets these variables. */
export function formatEnvironmentFile(variables: Readonly<Record<string, string>>): string {
  return Object.entries(variables)
    .map(([key, text]) => `${key}="${text.replaceAll(/["\\`$]/g, '\\$&')}"\n`)
    .join('');
}

/** Returns the model's `[Service]` lines, with environment files and credentials redirected to their substitutes. */
function copySettings({ properties, texts, resolve, listFiles }: Model, substitutes: readonly Substitute[]): string[] {
  const { Id = '', User, Group } = properties;
  const copyOf = (path: string): string =>
    substitutes.find((one) => one.path === (resolve(path)[0] ?? path))?.copy ?? path;
  const own = texts
    .flatMap(serviceSettingsOf)
    .filter(([key]) => !PROGRAM_LIFECYCLE_SETTINGS.test(key) && key !== 'EnvironmentFile')
    .map(([key, value]) => [key, expandNames(value, Id)] as const);
  const environment = environmentFilesOf(properties).flatMap(({ pattern, isOptional }) =>
    resolve(pattern).map((path) => `EnvironmentFile=${isOptional ? '-' : ''}${toWord(copyOf(path), ':')}`),
  );
  return [
    ...withCredentialCopies(own, copyOf, listFiles),
    ...environment,
    // A dynamic user is named after its unit by default. Specifying that name makes the side unit share the user.
    ...(User ? [`User=${User}`] : []),
    ...(Group ? [`Group=${Group}`] : []),
    // systemd must not delete the runtime directory after the command, because the service still uses it.
    'RuntimeDirectoryPreserve=yes',
  ];
}

/**
 * Returns the settings as lines, with each credential that has a substitute loaded from its copy. A bind mount is not
 * enough, because systemd reads credentials before the unit's bind mounts exist.
 */
function withCredentialCopies(
  settings: readonly (readonly [key: string, value: string])[],
  copyOf: (path: string) => string,
  listFiles: Model['listFiles'],
): string[] {
  const credentialsOf = (some: typeof settings): Credential[] => {
    const sources = credentialSourcesOf(some);
    return listCredentials(sources, sources.map(rootOfSource).flatMap(listFiles));
  };
  const hasCopy = ({ path }: Credential): boolean => copyOf(path) !== path;
  const format = ({ id, path }: Credential): string => `LoadCredential=${id}:${copyOf(path)}`.replaceAll('%', '%%');
  const lines = settings.flatMap(([key, value]) => {
    const loaded = key === 'LoadCredential' ? credentialsOf([[key, value]]) : [];
    return loaded.some(hasCopy) ? loaded.map(format) : `${key}=${value}`;
  });
  // `LoadCredential=` takes precedence over `ImportCredential=`.
  const imported = credentialsOf(settings).filter(hasCopy).map(format);
  return [...lines, ...imported.filter((line) => !lines.includes(line))];
}

/**
 * Expands the specifiers that depend on the unit's name, such as `%i`, and those for the standard directories. The side
 * unit has a different name, so systemd would expand the former incorrectly.
 */
function expandNames(value: string, unit: string): string {
  const N = unit.replace(/\.service$/, '');
  const [p = '', i = ''] = N.split('@');
  const toPath = (text: string): string =>
    text.replaceAll('-', '/').replaceAll(/\\x(\w\w)/g, (_all, hex: string) => String.fromCodePoint(Number(`0x${hex}`)));
  const j = p.slice(p.lastIndexOf('-') + 1);
  const names: Record<string, string | undefined> = {
    ...specifiersOf(),
    ...{ n: unit, N, p, i, j },
    ...{ P: toPath(p), I: toPath(i), J: toPath(j), f: `/${toPath(i || p)}` },
  };
  return value.replaceAll(/%(.)/g, (all, letter: string) => names[letter]?.replaceAll('%', '%%') ?? all);
}
