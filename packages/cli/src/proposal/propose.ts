/**
 * Proposes which of an application's variables to import as secrets, and with which settings. The result is a list of
 * entries for a fleet file (the file that `rollcall apply` applies), each with a comment for the operator who reviews
 * it. The entries refer to variables by name, and contain no secret values.
 */
import { isRollcallError } from '@rollcall/core/errors';
import { isPlainName, type Members, urlWithPassword } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { findSecrets, type Group, hasInnerPassword, isSecret } from './find-secrets.ts';
import { readFirstText } from './first-value.ts';
import { isPasswordHash } from './password-hashes.ts';
import { MONTHLY, type Proposed, proposeUse } from './propose-use.ts';

/** The application whose variables are imported. */
export interface Application {
  /** The prefix of each secret's name, which keeps the secrets of two applications apart. */
  readonly name: string;
  readonly variables: ReadonlyMap<string, EnvVariable>;
  /** The `used_by` list of every entry: the hosts that receive the secrets. */
  readonly usedBy: readonly string[];
  /** The host whose agent will create new passwords for database logins, if the operator specified one. */
  readonly issuer?: string | undefined;
  /** Whether the variables are the settings of a configuration file, rather than environment variables. */
  readonly isConfig?: boolean;
  /** The variable that an operator has chosen as a secret. */
  readonly chosen?: string;
  /** What the running Compose project uses each password for, by the name of its variable. */
  readonly roles?: ReadonlyMap<string, PasswordRole>;
}

/**
 * What a password is in a Compose project: that of a database login, of MySQL's root, or Redis's `--requirepass`.
 * `unit` is the server's Compose service.
 */
export type PasswordRole = { readonly unit: string } & (
  | { readonly kind: 'login'; readonly user: string }
  | { readonly kind: 'root' }
  /** `variable` is the variable that contains only the password, without a URL around it. */
  | { readonly kind: 'requirepass'; readonly variable: string }
);

/** One proposed secret. */
export interface Entry extends Proposed {
  readonly name: string;
  /** Whether the value is shorter than `limits.importedTokenMinCharacters`. */
  readonly isWeak?: boolean;
  /** A phrase that says what the secret is in the running Compose project. */
  readonly origin?: string;
  /** Whether the secret cannot be imported until an operator has acted on the entry's comment. */
  readonly isLeftOut?: boolean;
  /** Whether the login's kind of database is undecided. If such an entry is left out, that is the only reason. */
  readonly isDatabaseOpen?: boolean;
  /**
   * For a login that is not for a database: the alternative entry, in which only the password rotates, like a token.
   */
  readonly asToken?: Pick<Entry, 'secret' | 'isWeak'>;
}

export interface Proposal {
  readonly entries: readonly Entry[];
  /** The names of the remaining non-empty variables, which are not proposed as secrets. */
  readonly settings: readonly string[];
}

/** The minimum length of a secret. A scan for a shorter value would find it in unrelated files. */
const SHORTEST_SECRET = 9;
const TOO_SHORT = 'The value is too short to search for. If it is a secret, replace it with a longer one.';

/**
 * Returns an entry with a unique name for each secret in the variables. A secret that cannot be imported as it stands
 * still has an entry, with `isLeftOut` and a comment that says why.
 */
export function propose(application: Application): Proposal {
  // Keep only real variable names. Other text before `=` may be a secret, such as the last line of a PEM key.
  const named = [...application.variables].filter(
    ([name]) => application.isConfig || isPlainName(name) || /^[A-Z\d]+(?:_+[A-Z\d]+)+$/.test(name),
  );
  // An ambiguous value is replaced with its name, so that its entry still appears and says what to correct.
  const values = Object.fromEntries(named.map(([name, { value }]) => [name, value ?? name]));
  const groups = findSecrets(values, application.chosen);
  const unread = named
    .filter(([name, { value }]) => value === null && /_(?:UR[IL]|DSN)$/i.test(name) && !isSecret(name, name))
    .map(([name]) => leftOut([name], describeAmbiguity([name], application) ?? ''));
  const entries: Entry[] = [];
  for (const entry of [...groups.map((group) => proposeInProject(group, groups, values, application)), ...unread]) {
    const name = chooseName(application.name, entry.secret.variables?.[0] ?? '', entries);
    entries.push({ ...entry, name, secret: { ...entry.secret, used_by: [...application.usedBy] } });
  }
  const taken = entries.flatMap(({ secret }) => secret.variables ?? []);
  return { entries, settings: Object.keys(values).filter((name) => values[name] !== '' && !taken.includes(name)) };
}

type Unnamed = Omit<Entry, 'name'>;

/**
 * Proposes the entry for one group of variables that share a secret, using the password's role in the Compose project
 * if that is known.
 */
function proposeInProject(group: Group, groups: readonly Group[], values: Members, application: Application): Unnamed {
  const names = group.map(({ name }) => name);
  const role = names.map((name) => application.roles?.get(name)).find(Boolean);
  if (role === undefined) return proposeEntry(group, groups, values, application);
  if (role.kind === 'login')
    return { ...proposeEntry(group, groups, values, application), origin: `the login ${role.user} at ${role.unit}` };
  if (role.kind === 'root')
    return leftOut(
      names,
      `It is the password of root at ${role.unit}, which Rollcall does not rotate. A program needs a user and a password of its own.`,
    );
  // A server with `--requirepass` forgets an issuer's changes at each restart, so its password rotates like a token.
  const { variable, unit } = role;
  const password = values[variable] ?? '';
  if (!names.includes(variable))
    return leftOut(names, `It contains the password in ${variable}, and changes when that password does.`);
  if (password.length < SHORTEST_SECRET) return leftOut(names, TOO_SHORT);
  const { format } = proposeUse([variable], values).secret;
  return {
    secret: { variables: [variable], use: 'sent', ...(format && { format }) },
    comment: 'The server accepts one password at a time.',
    origin: `the --requirepass of ${unit}`,
    isWeak: isWeak(password),
  };
}

/** Proposes the entry for one group of variables, based only on their names and values. */
function proposeEntry(group: Group, groups: readonly Group[], values: Members, application: Application): Unnamed {
  const variables = [...new Set([...group.map(({ name }) => name), ...group.flatMap(({ parts }) => parts)])];
  const problem = describeAmbiguity(variables, application);
  if (problem !== undefined) return leftOut(variables, problem);
  const first = values[group[0].name] ?? '';
  // No caller sends the hash itself, so replacing it with a new token would lock out every caller.
  if (isPasswordHash(first))
    return leftOut(variables, 'The value is a password hash. Import the password itself, from the file of a client.');
  if (hasInnerPassword(first) && !urlWithPassword(first))
    return leftOut(
      variables,
      'Write the value as a URL with a single host, and percent-encode (%XX) special characters.',
    );
  const database = group.find(({ system }) => system !== undefined && system !== 'other')?.system;
  if (database === undefined && group[0].login.password.length < SHORTEST_SECRET) return leftOut(variables, TOO_SHORT);
  const source = { variables, ...(database && { database }) };
  try {
    const { text, variable } = readFirstText(new Map(Object.entries(values)), source);
    const { secret, ...proposed } =
      variable === undefined ? proposeLogin(group, groups, database && application) : proposeUse(variables, values);
    const [{ name, login }] = group;
    const mayRotateAsToken =
      variable === undefined && database === undefined && group.length === 1 && first === login.password;
    const { format } = proposeUse([name], values).secret;
    const asToken = { secret: { variables: [name], ...(format && { format }) }, isWeak: isWeak(first) };
    const entry = {
      secret: { ...source, ...secret },
      ...proposed,
      isWeak: isWeak(text),
      ...(mayRotateAsToken && { asToken }),
    };
    // Without a host, the program connects to a database on its own machine.
    const isLocalDatabase =
      mayRotateAsToken && login.user !== '' && /(?:^|_)(?:DB|DATABASE)_/i.test(name) && !group[0].system;
    if (!isLocalDatabase) return entry;
    const comment = `For a database, add \`database: postgres\`, mysql or redis. ${entry.comment}`;
    return { ...entry, comment, isDatabaseOpen: true, server: `localhost ${login.port}` };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    if (error.code !== 'credential_ambiguous')
      return leftOut(
        variables,
        `Rollcall cannot store it: ${String(error.details['cause'] ?? error.details['reason'])}.`,
      );
    const { secret, ...proposed } = proposeLogin(group, groups, application);
    const comment =
      'Decide which kind of database this login is for. Then uncomment this entry, and add `database: postgres`, mysql, redis or other.';
    return { ...proposed, secret: { variables, ...secret }, comment, isLeftOut: true, isDatabaseOpen: true };
  }
}

function isWeak(text: string): boolean {
  return text.length < limits.importedTokenMinCharacters;
}

/**
 * Proposes the settings for a login. It is given an issuer and a monthly rotation only if an issuer was specified and
 * nothing is in doubt. `ofDatabase` is `undefined` for a login that no built-in issuer can manage. The hub never
 * generates a login by itself, so an undecided one does not need `use: fixed` to protect it.
 */
function proposeLogin(group: Group, groups: readonly Group[], ofDatabase: Application | undefined): Proposed {
  const issuer = ofDatabase?.issuer;
  const undecided = (doubt: string): Proposed => ({
    secret: {},
    comment: `${doubt} The login is not rotated until you add \`issuer: HOST\`.`,
  });
  if (ofDatabase === undefined)
    return undecided('Decide whether a command or an operator will create new passwords for this login.');
  const twin = groups.find((other) => other !== group && other[0].login.password === group[0].login.password);
  if (twin !== undefined)
    return undecided(
      `${twin[0].name} has the same password. Give each login its own password before you apply this file.`,
    );
  const differs = (part: 'host' | 'port'): boolean => new Set(group.flatMap(({ login }) => login[part] || [])).size > 1;
  if (differs('host') || differs('port'))
    return undecided(
      'Check whether the servers at these addresses share the same user accounts. If not, split this entry before you apply this file.',
    );
  const [{ login }] = group;
  const server = `${login.host} ${login.port || group[0].system}`;
  if (issuer === undefined) return { ...undecided('Decide which host manages this login.'), server };
  return {
    server,
    secret: { issuer, policy: MONTHLY },
    comment: 'Check that nothing outside `used_by` uses this login.',
  };
}

/** Returns the comment about the first of these variables whose value is ambiguous, or `undefined` if there is none. */
function describeAmbiguity(names: readonly string[], { variables, isConfig }: Application): string | undefined {
  const read = names.map((name) => variables.get(name)).find((one) => one?.value === null);
  if (read?.value !== null) return undefined;
  if (isConfig)
    return `Line ${read.line} is ambiguous: ${read.problem}. If it is a secret, import the value that the program uses with --file.`;
  return `Line ${read.line} is ambiguous: ${read.problem}. Unless it only repeats other variables, put it in single quotes, and repeat the import command.`;
}

function leftOut(variables: string[], comment: string): Unnamed {
  return { secret: { variables, use: 'fixed' }, comment, isLeftOut: true };
}

/** Derives a secret's name from the application and the variable, adding a number if an earlier entry has that name. */
function chooseName(application: string, variable: string, earlier: readonly Entry[]): string {
  const words = `${application}-${variable.replace(/_(?:UR[IL]|PASS(?:WORD)?)$/i, '')}`
    .toLowerCase()
    .match(/[a-z\d]+/g);
  const base = [...new Set(words)].join('-').slice(0, 58).replace(/-$/, '');
  for (let count = 1; ; count += 1) {
    const name = count === 1 ? base : `${base}-${count}`;
    if (!earlier.some((entry) => entry.name === name)) return name;
  }
}
