/** Recognizes a database server among containers, by the conventions of the official images. */
import { type Container, runsServerOfImage, settingsOf } from './containers.ts';

export type ServerKind = 'postgres' | 'mysql' | 'redis';

/** For each kind: the names of its programs, a variable that its official images set, and the names of those images. */
const SIGNS: readonly (readonly [kind: ServerKind, program: RegExp, variable: RegExp, image: RegExp])[] = [
  ['postgres', /^postgres$/, /^PG_MAJOR=/, /postgres/],
  ['mysql', /^(?:mysqld|mariadbd)$/, /^(?:MYSQL_MAJOR|MARIADB_VERSION)=/, /mysql|mariadb/],
  ['redis', /^(?:redis|valkey)-server$/, /^(?:REDIS|VALKEY)_VERSION=/, /redis|valkey/],
];

/**
 * Returns the kind of server that the container runs, or `undefined` for any other program.
 * A backup job often has the image of its server, so the command decides.
 */
export function serverKindOf({ Config }: Container): ServerKind | undefined {
  const [[entrypoint = ''], [first = '']] = [Config.Entrypoint ?? [], Config.Cmd ?? []];
  const programs = [entrypoint, first, programOfShell(commandLineOf({ Config }))].map(
    (path) => path.split('/').at(-1) ?? '',
  );
  const byProgram = SIGNS.find(([, program]) => programs.some((one) => program.test(one)));
  if (byProgram !== undefined || !runsServerOfImage(entrypoint, first)) return byProgram?.[0];
  const byVariable = SIGNS.find(([, , variable]) => Config.Env?.some((line) => variable.test(line)));
  return (byVariable ?? SIGNS.find(([, , , image]) => image.test(Config.Image)))?.[0];
}

/** Returns the container's variables by name, without the empty ones. */
export function variablesOf(container: Container): Map<string, string> {
  const prefix = 'environment.';
  return new Map(
    [...settingsOf(container)].flatMap(([key, text]) =>
      key.startsWith(prefix) && text !== '' ? [[key.slice(prefix.length), text]] : [],
    ),
  );
}

/**
 * Returns the password that a Redis server gets as the argument `--requirepass`, also through a shell and a variable.
 * Returns `undefined` for any other container, and for a server with `--aclfile`, which overrides that argument.
 */
export function requirepassOf(container: Container): string | undefined {
  if (serverKindOf(container) !== 'redis' || optionOf(container, '--aclfile') !== undefined) return undefined;
  return optionOf(container, '--requirepass');
}

/** Returns the word after the last `option` in the container's command, as its program gets it. */
export function optionOf(container: Container, option: string): string | undefined {
  const line = commandLineOf(container);
  const variables = variablesOf(container);
  const words =
    scriptOf(line)
      ?.match(/(?:"[^"]*"|'[^']*'|[^\s"';])+/g)
      ?.map((word) => expand(word, variables)) ?? line;
  const at = words.lastIndexOf(option);
  return at < 0 ? undefined : words[at + 1] || undefined;
}

function commandLineOf({ Config }: Pick<Container, 'Config'>): string[] {
  return [...(Config.Entrypoint ?? []), ...(Config.Cmd ?? [])];
}

/** Returns the script of a command such as `sh -c SCRIPT`. */
function scriptOf(line: readonly string[]): string | undefined {
  const at = line.findIndex(
    (word, index) => /(?:^|\/)(?:ba|da)?sh$/.test(word) && /^-\w*c$/.test(line[index + 1] ?? ''),
  );
  return at < 0 ? undefined : line[at + 2];
}

function programOfShell(line: readonly string[]): string {
  return /^\s*(?:exec\s+)?(?:docker-entrypoint\.sh\s+)?(\S+)/.exec(scriptOf(line) ?? '')?.[1] ?? '';
}

/** Removes the quotes of a shell's word, and replaces the variables outside single quotes. */
function expand(word: string, variables: ReadonlyMap<string, string>): string {
  return word.replaceAll(/'([^']*)'|"([^"]*)"|([^"']+)/g, (_all, single?: string, double?: string, bare?: string) => {
    const replace = (_reference: string, braced?: string, plain?: string): string =>
      variables.get(braced ?? plain ?? '') ?? '';
    return single ?? (double ?? bare ?? '').replaceAll(/\$\{(\w+)(?::?\?[^}]*)?\}|\$(\w+)/g, replace);
  });
}
