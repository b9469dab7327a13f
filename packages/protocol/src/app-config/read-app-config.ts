/** Reads the configuration file of an application as variables: `PASSWD` in `[database]` is `DATABASE_PASSWD`. */
import { systemNamedBy } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { UNDECODED } from '@rollcall/core/text';
import { readPhp } from './read-php.ts';
import { type Dialect, readSections } from './read-sections.ts';
import { readTree } from './read-tree.ts';
import { doubt, type Unreadable } from './setting.ts';

/** JSON is a part of YAML. */
export type ConfigFormat = Dialect | 'yaml' | 'php';

/** `${NAME}`, `$NAME`, Grafana's `$__file{…}`, `%(name)s`, `%env(NAME)%`, `{{ name }}`, `<%= name %>` and the ciphertext of SOPS. */
const REFERENCE = /\$(?:__\w+)?\{|^\$[A-Z_][A-Z\d_]*$|%\(\w+\)s|%env\(|\{\{.*\}\}|<%.*%>|^ENC[[(]/;

export function readAppConfig(text: string, format: ConfigFormat): Map<string, EnvVariable> | Unreadable {
  const settings = format === 'yaml' ? readTree(text) : format === 'php' ? readPhp(text) : readSections(text, format);
  if (!Array.isArray(settings)) return settings;
  const variables = new Map<string, EnvVariable>();
  for (const { path, reading } of settings) {
    const name = nameOf(path);
    if (name !== undefined) variables.set(name, judge(reading, variables.get(name)));
  }
  return new Map([...variables, ...findEngines(variables)]);
}

/** A key that looks random may be a secret, and names are shown. */
function nameOf(path: readonly string[]): string | undefined {
  const words = path.flatMap((part) => part.match(/[A-Za-z\d]+/g) ?? []);
  if (words.some((word) => word.length > 15 && /\d\D+\d/.test(word))) return undefined;
  const name = words.join('_').replaceAll(/(?<=[a-z]{2})(?=[A-Z])/g, '_');
  return /^[A-Za-z]\w{0,63}$/.test(name) ? name.toUpperCase() : undefined;
}

function judge(reading: EnvVariable, earlier: EnvVariable | undefined): EnvVariable {
  const { line, value } = reading;
  if (earlier !== undefined && earlier.value !== value) return doubt(line, `line ${earlier.line} sets another value`);
  if (value?.includes(UNDECODED)) return doubt(line, 'the value is not UTF-8');
  return REFERENCE.test(value ?? '') ? doubt(line, 'the program replaces it with another value') : reading;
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
