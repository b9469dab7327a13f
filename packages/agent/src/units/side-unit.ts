/** Writes a unit that runs one command, either with the user, variables and sandbox of a service, or as plain root. */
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

export interface Model {
  readonly properties: Properties;
  /** Of its unit file, and then its drop-ins. */
  readonly texts: readonly string[];
  /** The real paths of the files that a path or pattern names now. */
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
  readonly model?: Model | undefined;
  readonly substitutes?: readonly Substitute[] | undefined;
  /** Further lines for the section `[Service]`. */
  readonly settings?: readonly string[] | undefined;
  /** The journal gets its output. */
  readonly isLogged?: boolean | undefined;
  /** This file gets its output. systemd opens it as root. */
  readonly outputPath?: string | undefined;
  /** Any user may read its unit file. systemd logs a warning for each other one. */
  readonly isPublic?: boolean | undefined;
}

/** What starts, stops and watches the service's own program, or would decide the result of the command. */
const OF_ITS_PROGRAM =
  /^(?:Exec(?!Paths|SearchPath)|Restart|Timeout|Watchdog|Kill|FinalKill|SendSIG|Standard|TTY|FileDescriptorStore|RuntimeMaxSec|RuntimeRandomized|StartLimit|Success|Failure|Reboot|ReloadSignal|USBFunction|OpenFile|(?:Type|ExitType|PIDFile|GuessMainPID|BusName|RemainAfterExit|NotifyAccess|Sockets|PermissionsStartOnly|RootDirectoryStartOnly)$)/;

export function formatSideUnit(side: SideCommand): string {
  const { command, model, substitutes = [], settings = [], isLogged, outputPath } = side;
  const words = command.map((text) => toWord(text, ':'));
  const quote = (path: string): string => formatCommand({ prefix: '', words: [toWord(path, ':')] });
  return [
    '[Unit]',
    'Description=Command of the Rollcall agent',
    // Otherwise it would wait for the boot, and be refused during a shutdown.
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

function copySettings({ properties, texts, resolve, listFiles }: Model, substitutes: readonly Substitute[]): string[] {
  const { Id = '', User, Group } = properties;
  const copyOf = (path: string): string =>
    substitutes.find((one) => one.path === (resolve(path)[0] ?? path))?.copy ?? path;
  const own = texts
    .flatMap(serviceSettingsOf)
    .filter(([key]) => !OF_ITS_PROGRAM.test(key) && key !== 'EnvironmentFile')
    .map(([key, value]) => [key, expandNames(value, Id)] as const);
  const environment = environmentFilesOf(properties).flatMap(({ pattern, isOptional }) =>
    resolve(pattern).map((path) => `EnvironmentFile=${isOptional ? '-' : ''}${toWord(copyOf(path), ':')}`),
  );
  return [
    ...withCredentialCopies(own, copyOf, listFiles),
    ...environment,
    // A dynamic user is named after its unit, and units with the same name share it.
    ...(User ? [`User=${User}`] : []),
    ...(Group ? [`Group=${Group}`] : []),
    // The service still uses that directory.
    'RuntimeDirectoryPreserve=yes',
  ];
}

/**
 * Returns the settings as lines, with each credential that has a substitute loaded from its copy. systemd reads credentials
 * before the unit's bind mounts exist.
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

/** Expands the specifiers that depend on the name of the unit, and those of the usual directories. */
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
