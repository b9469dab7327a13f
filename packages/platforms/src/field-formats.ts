/** The files and variables of a version with named fields. */
import {
  isSingle,
  loginIn,
  ownVariablesOf,
  type Shaped,
  shapedOf,
  UNNAMED,
  urlWithPassword,
} from '@rollcall/core/internal/credentials';
import { fieldsOf } from '@rollcall/core/issuers';
import { credentialFormats, readLogin } from './issuers/registry.ts';

/** The hub's value of a shaped version, by which an agent knows the version in `send`. */
export const VALUE_FILE = 'rollcall.json';
const DEFAULT_VARIABLE = 'NODE_TOKEN';

export const fieldFileNames: readonly string[] = [
  VALUE_FILE,
  'user',
  'password',
  'url',
  ...credentialFormats.flatMap(({ fileNames }) => fileNames),
];

/** `tokens` starts with the one to send. */
export function formatFieldFiles(tokens: readonly string[]): [string, string][] {
  const [token = ''] = tokens;
  const shaped = shapedOf(token);
  const { user, password } = fieldsOf(token) ?? {};
  const plain: Record<string, string> = user === undefined || password === undefined ? {} : { user, password };
  const own = shaped === undefined ? plain : { [VALUE_FILE]: token, ...filesOfShape(shaped) };
  const found = readLogin(token);
  if (found === undefined) return Object.entries(own);
  const { format, login } = found;
  const accepted = tokens.map((one) => format.read(one)).filter((one) => one !== undefined);
  // Each library spells a socket or TLS in its own way, so a shape without a URL gets none.
  const url = shaped === undefined && format.urlOf && { url: format.urlOf(login) };
  return Object.entries({ ...own, ...url, ...format.filesOf(login, accepted) });
}

function filesOfShape(shaped: Shaped): Record<string, string> {
  const { user, password } = loginIn(shaped);
  const url = Object.values(shaped.members).find((text) => urlWithPassword(text)?.login.password === password);
  return { ...(user && { user }), ...((user || url) && { password }), ...(url && { url }) };
}

/** The names and values in `env`. A login has its URL first. */
export function variablesOf(token: string, variable: string): [string, string][] {
  const fields = fieldsOf(token);
  if (fields === undefined) return [[variable, token]];
  const found = readLogin(token);
  const shaped = shapedOf(token);
  if (shaped !== undefined) {
    const own = ownVariablesOf(shaped);
    if (!isSingle(shaped)) return own;
    const name = (variable === DEFAULT_VARIABLE ? importedVariableOf(token) : undefined) ?? variable;
    return Object.entries({ [name]: own[0]?.[1] ?? '', ...found?.format.variablesOf(found.login) });
  }
  if (found?.format.urlOf === undefined)
    return Object.entries(fields).map(([name, text]) => [name.toUpperCase(), text]);
  return Object.entries({ [variable]: found.format.urlOf(found.login), ...found.format.variablesOf(found.login) });
}

/** For a single value that came in a variable. */
export function importedVariableOf(token: string): string | undefined {
  const shaped = shapedOf(token);
  return shaped && isSingle(shaped) && shaped.secret !== UNNAMED ? ownVariablesOf(shaped)[0]?.[0] : undefined;
}

export function basicCredential(user: string, token: string): string {
  return Buffer.from(`${user}:${token}`).toString('base64');
}
