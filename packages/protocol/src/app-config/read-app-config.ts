/** Reads the configuration file of an application as variables: `PASSWD` in `[database]` is `DATABASE_PASSWD`. */
import { systemNamedBy } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { UNDECODED } from '@rollcall/core/text';
import { readIni } from './read-ini.ts';
import { readProperties } from './read-properties.ts';
import { doubt, type Setting, type Unreadable } from './setting.ts';

export type ConfigFormat = 'ini' | 'toml' | 'yaml' | 'json' | 'php' | 'properties';

export interface AppConfig {
  /** A name that the file sets to different values is in doubt. */
  readonly variables: ReadonlyMap<string, EnvVariable>;
  /** Each assignment by itself. One without a name that is safe to show has an empty name. */
  readonly assignments: readonly (readonly [name: string, reading: EnvVariable])[];
}

/** Each parser is loaded only for a file of its format. */
const readers: Readonly<Record<ConfigFormat, (text: string) => Promise<Setting[] | Unreadable>>> = {
  ini: async (text) => readIni(text),
  properties: async (text) => readProperties(text),
  php: async (text) => (await import('./read-php.ts')).readPhp(text),
  yaml: async (text) => (await import('./read-yaml.ts')).readYaml(text),
  async toml(text) {
    const settings = (await import('./read-toml.ts')).readToml(text);
    // Telegraf and others substitute variables first, so their files need not be valid TOML.
    return Array.isArray(settings) || !/[$]\{?\w|\{\{/.test(text) ? settings : readIni(text);
  },
  async json(text) {
    const settings = (await import('./read-json.ts')).readJson(text);
    // YAML also reads single quotes and bare keys, but it would take a comment for a setting.
    return Array.isArray(settings) || /(?<!:)\/[/*]/.test(text) ? settings : readers.yaml(text);
  },
};

/** `${NAME}`, `$NAME`, Grafana's `$__file{…}`, `%(name)s`, `%env(NAME)%`, `{{ name }}`, `<%= name %>` and the ciphertext of SOPS. */
const REFERENCE = /\$(?:__\w+)?\{|^\$[A-Z_][A-Z\d_]*$|%\(\w+\)s|%env\(|\{\{.*\}\}|<%.*%>|^ENC[[(]/;

/** PHP has expressions instead, and the random keys of WordPress often contain such characters. */
const WHOLE_REFERENCE = /^(?:\$\{?[A-Z_][A-Z\d_]*\}?|%env\(.*\)%|\{\{.*\}\}|<%.*%>|ENC[[(].*)$/;

/** Resolves to the settings of the file as variables, or to the line and the reason if it cannot be parsed. */
export async function readAppConfig(text: string, format: ConfigFormat): Promise<AppConfig | Unreadable> {
  const settings = await readers[format](text);
  if (!Array.isArray(settings)) return settings;
  const reference = format === 'php' ? WHOLE_REFERENCE : REFERENCE;
  const assignments = settings.map(({ path, reading }) => [nameOf(path) ?? '', validate(reading, reference)] as const);
  const variables = new Map<string, EnvVariable>();
  for (const [name, reading] of assignments.filter(([name]) => name !== '')) {
    const earlier = variables.get(name);
    const isConflict = earlier !== undefined && reading.value !== null && earlier.value !== reading.value;
    variables.set(name, isConflict ? doubt(reading.line, `line ${earlier.line} sets a different value`) : reading);
  }
  return { variables: new Map([...variables, ...findEngines(variables)]), assignments };
}

/** A key that looks random may be a secret, and names are shown. */
function nameOf(path: readonly string[]): string | undefined {
  const words = path.flatMap((part) => part.match(/[A-Za-z\d]+/g) ?? []);
  if (words.some((word) => word.length > 15 && /\d\D+\d/.test(word))) return undefined;
  const name = words.join('_').replaceAll(/(?<=[a-z]{2})(?=[A-Z])/g, '_');
  return /^[A-Za-z]\w{0,63}$/.test(name) ? name.toUpperCase() : undefined;
}

function validate(reading: EnvVariable, reference: RegExp): EnvVariable {
  const { line, value } = reading;
  if (value?.includes(UNDECODED)) return doubt(line, 'the value is not UTF-8');
  return reference.test(value ?? '') ? doubt(line, 'the program replaces it with another value') : reading;
}

/** A login names its database in `…_ENGINE`. Gitea has `DB_TYPE` instead, Grafana `type`, and Synapse `name` beside `args`. */
function findEngines(variables: ReadonlyMap<string, EnvVariable>): [string, EnvVariable][] {
  return [...variables.keys()].flatMap((name): [string, EnvVariable][] => {
    const prefix = /^(\w*_|)PASS(?:WD|WORD)?$/.exec(name)?.[1];
    if (prefix === undefined || variables.has(`${prefix}ENGINE`)) return [];
    const names = [`${prefix}DB_TYPE`, `${prefix}TYPE`, prefix.replace(/_ARGS_$/, '_NAME')];
    const found = names.map((one) => variables.get(one)).find((one) => one?.value);
    const value = found?.value?.startsWith('psycopg') ? 'postgres' : systemNamedBy(found?.value ?? '');
    return found && value ? [[`${prefix}ENGINE`, { line: found.line, value }]] : [];
  });
}
