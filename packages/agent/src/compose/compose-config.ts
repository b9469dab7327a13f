/**
 * Reads and rewrites the JSON output of `docker compose config`. The agent uses it to find out which settings a service
 * would have if Compose recreated it now. Settings are flattened to keys such as `environment.NAME`, the same keys that
 * `settingsOf` in core produces for an existing container, so that the two can be compared.
 */
import { posix } from 'node:path';

type Texts = Record<string, string | null>;

/** A service's reference to an entry of the top-level `secrets` or `configs`. */
interface Attached {
  readonly source: string;
  readonly target?: string;
  readonly mode?: string | number;
}

type Ulimits = Record<string, number | { readonly soft?: number; readonly hard?: number }>;

/** The settings that Rollcall reads or rewrites. A service has many others. */
export interface Service extends Partial<Record<(typeof HOOKS)[number], readonly object[]>> {
  readonly environment?: Texts | undefined;
  readonly command?: string[] | null;
  readonly entrypoint?: string[] | null;
  readonly labels?: Texts;
  readonly healthcheck?: { readonly test?: string[] };
  readonly logging?: { readonly options?: Texts };
  readonly secrets?: readonly Attached[] | undefined;
  readonly configs?: readonly Attached[] | undefined;
  readonly depends_on?:
    | Readonly<Record<string, { readonly condition?: string; readonly restart?: boolean }>>
    | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly networks?: Readonly<Record<string, unknown>>;
  readonly volumes?: readonly { readonly bind?: Readonly<Record<string, unknown>> }[];
  readonly devices?: readonly (string | Readonly<Record<'source' | 'target' | 'permissions', string>>)[];
  readonly deploy?: object | undefined;
  readonly build?: { readonly ulimits?: Ulimits } | undefined;
  readonly ulimits?: Ulimits;
  readonly blkio_config?: Record<string, number | readonly object[]>;
  readonly memswap_limit?: string | number;
}

/** An entry of the top-level `secrets` or `configs`. */
interface Definition {
  readonly file?: string;
  /** The name of the environment variable that provides the content. */
  readonly environment?: string;
  readonly content?: string;
}

/** The output of `docker compose config`. Each literal `$` in it is escaped as `$$`. */
export interface ComposeConfig {
  readonly services?: Readonly<Record<string, Service>>;
  readonly networks?: Readonly<Record<string, { readonly name?: string }>>;
  readonly secrets?: Readonly<Record<string, Definition>>;
  readonly configs?: Readonly<Record<string, Definition>>;
  readonly [VARIABLES]?: Texts;
}

/** The prefixes of the keys for a file that Compose copies into the container, and for one that it mounts. */
export const COPIED = 'content.';
export const MOUNTED = 'source.';
const VARIABLES = 'x-rollcall';
const HOOKS = ['pre_start', 'post_start', 'pre_stop'] as const;

/** Returns whether the service has commands that Compose runs at a start or a stop, and Docker does not. */
export function hasHooks(config: ComposeConfig, service: string): boolean {
  return HOOKS.some((name) => config.services?.[service]?.[name]?.length);
}

/** Returns an additional Compose file that removes `build.ssh`, because Compose cannot write a key file as JSON. */
export function formatWithoutSsh(services: readonly string[]): string {
  return ['services:', ...services.map((name) => `  ${JSON.stringify(name)}: {build: {ssh: !reset null}}`)].join('\n');
}

/**
 * Returns an additional Compose file that makes the output include the values of the variables that the service's
 * `secrets` and `configs` read. Returns `undefined` if they read none.
 */
export function askForVariables(config: ComposeConfig, service: string): string | undefined {
  const names = listAttached(config, service).flatMap(([, { environment }]) => environment ?? []);
  const asked = Object.fromEntries(names.map((name) => [name, `\${${name}-}`]));
  return names.length === 0 ? undefined : JSON.stringify({ [VARIABLES]: asked });
}

/** Returns the settings that a container would have if Compose created it now, with `$$` unescaped. */
export function wantedSettings(config: ComposeConfig, service: string): Map<string, string> {
  const inParts = Object.entries(partsOf(config.services?.[service] ?? {})).flatMap(([part, texts]) =>
    Object.entries(texts ?? {}).map(([key, text]) => [`${part}.${key}`, text] as const),
  );
  const inFiles = listAttached(config, service).map(([target, { file, content, environment = '' }]) =>
    file === undefined
      ? ([COPIED + target, content ?? config[VARIABLES]?.[environment]] as const)
      : ([MOUNTED + target, file] as const),
  );
  return new Map(
    [...inParts, ...inFiles].flatMap(([key, text]) =>
      typeof text === 'string' ? [[key, text.replaceAll('$$', '$')]] : [],
    ),
  );
}

/**
 * Returns a copy of the project in which the service has these `settings`. A container does not record its hooks, so
 * they are rewritten by text instead: each key of `inHooks` is replaced with its value wherever it occurs in a hook.
 */
export function withSettings(
  config: ComposeConfig,
  service: string,
  settings: ReadonlyMap<string, string>,
  inHooks: ReadonlyMap<string, string> = new Map(),
): ComposeConfig {
  const changed = structuredClone(config);
  const own = changed.services?.[service] ?? {};
  const parts = partsOf(own);
  const escaped = (text: string): string => text.split('$').join('$$');
  for (const [key, text] of settings) {
    const [part = '', name = ''] = key.split(/\.(.*)/s);
    Object.assign(parts[part] ?? {}, { [name]: escaped(text) });
  }
  const longestFirst = [...inHooks].sort(([a], [b]) => b.length - a.length);
  const replace = (_key: string, value: unknown): unknown =>
    typeof value === 'string'
      ? longestFirst.reduce((text, [from, to]) => text.split(escaped(from)).join(escaped(to)), value)
      : value;
  for (const name of HOOKS) if (own[name]) own[name] = JSON.parse(JSON.stringify(own[name]), replace) as object[];
  return changed;
}

/** Returns the project as the text of a Compose file. Corrects settings that Compose prints but cannot read back. */
export function formatProject(config: ComposeConfig): string {
  const copy = structuredClone(config);
  for (const service of Object.values(copy.services ?? {})) {
    const { ulimits, build, blkio_config: blkio = {}, memswap_limit: swap } = service;
    // The output omits a limit of 0.
    for (const limits of [ulimits ?? {}, build?.ulimits ?? {}])
      for (const [name, limit] of Object.entries(limits))
        if (typeof limit === 'object') limits[name] = { soft: 0, hard: 0, ...limit };
    for (const [name, devices] of Object.entries(blkio))
      if (typeof devices === 'object') blkio[name] = devices.map(withLowercaseKeys);
    if (swap === '-1') Object.assign(service, { memswap_limit: -1 });
  }
  return JSON.stringify(copy);
}

function withLowercaseKeys(settings: object): object {
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [key.toLowerCase(), value]));
}

function partsOf(service: Service): Record<string, Texts | string[] | null | undefined> {
  const { environment, command, entrypoint, labels, healthcheck, logging } = service;
  return { environment, command, entrypoint, labels, healthcheck: healthcheck?.test, logging: logging?.options };
}

/** Returns the service's `secrets` and `configs`, each with its path in the container. */
function listAttached(config: ComposeConfig, service: string): (readonly [string, Definition])[] {
  const folders = [
    ['secrets', '/run/secrets'],
    ['configs', '/'],
  ] as const;
  return folders.flatMap(([kind, folder]) =>
    (config.services?.[service]?.[kind] ?? []).map(
      ({ source, target = source }) => [posix.resolve(folder, target), config[kind]?.[source] ?? {}] as const,
    ),
  );
}
