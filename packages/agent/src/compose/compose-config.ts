/** Reads the output of `docker compose config` for one service, in the terms of `settingsOf`. */
import { posix } from 'node:path';

type Texts = Record<string, string | null>;

interface Attached {
  readonly source: string;
  readonly target?: string;
}

interface Service {
  readonly environment?: Texts;
  readonly command?: string[] | null;
  readonly entrypoint?: string[] | null;
  readonly labels?: Texts;
  readonly healthcheck?: { readonly test?: string[] };
  readonly logging?: { readonly options?: Texts };
  readonly secrets?: readonly Attached[];
  readonly configs?: readonly Attached[];
}

interface Definition {
  readonly file?: string;
  /** The name of a variable. */
  readonly environment?: string;
  readonly content?: string;
}

/** Each `$` in it is doubled. */
export interface ComposeConfig {
  readonly services?: Readonly<Record<string, Service>>;
  readonly secrets?: Readonly<Record<string, Definition>>;
  readonly configs?: Readonly<Record<string, Definition>>;
  readonly [VARIABLES]?: Texts;
}

/** The prefixes of the keys for a file that Compose copies into the container, and for one that it mounts. */
export const COPIED = 'content.';
export const MOUNTED = 'source.';
const VARIABLES = 'x-rollcall';

/** A further Compose file, with which the output shows the variables of secrets and configs. `undefined` if they have none. */
export function askForVariables(config: ComposeConfig, service: string): string | undefined {
  const names = listAttached(config, service).flatMap(([, { environment }]) => environment ?? []);
  const asked = Object.fromEntries(names.map((name) => [name, `\${${name}-}`]));
  return names.length === 0 ? undefined : JSON.stringify({ [VARIABLES]: asked });
}

/** What a container would get if Compose created it now. */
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

/** The project as a Compose file, with these settings of the service replaced. */
export function formatWith(config: ComposeConfig, service: string, settings: ReadonlyMap<string, string>): string {
  const changed = structuredClone(config);
  const parts = partsOf(changed.services?.[service] ?? {});
  for (const [key, text] of settings) {
    const [part = '', name = ''] = key.split(/\.(.*)/s);
    Object.assign(parts[part] ?? {}, { [name]: text.split('$').join('$$') });
  }
  return JSON.stringify(changed);
}

function partsOf(service: Service): Record<string, Texts | string[] | null | undefined> {
  const { environment, command, entrypoint, labels, healthcheck, logging } = service;
  return { environment, command, entrypoint, labels, healthcheck: healthcheck?.test, logging: logging?.options };
}

/** By their path in the container. */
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
