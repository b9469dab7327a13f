/**
 * Encodes and reads credentials that consist of named fields, such as a user and a password.
 *
 * Such a credential is stored as JSON in visible ASCII, so everything that stores or delivers a token can carry it. The
 * first member, `rollcallSecretField`, identifies the encoding and specifies which field is the secret. These functions
 * also read shaped values (see `shaped.ts`), which keep the form in which they were imported.
 */
import { limits } from '../../limits.ts';
import { malformed, secretIn, shapedOf, toVisibleJson, urlWithPassword, withMembers } from './shaped.ts';

export type Fields = Readonly<Record<string, string>>;

const MARK = 'rollcallSecretField';
const MOST_FIELDS = 16;
/**
 * The field names that indicate the secret, in order of preference. Do not change the order: a stored value is
 * recognized only if encoding its fields again gives the same text.
 */
const SECRET_NAMES = [/password$/i, /secret(?!.*id$)/i, /token$/i, /key$/i];

/**
 * Returns the value to store for a token or for an object of strings. Throws `credential_malformed` if the result would
 * be too long, a token is not visible ASCII, a field is invalid, or no field is named like a secret.
 */
export function encodeCredential(credential: unknown): string {
  const value = typeof credential === 'string' ? credential : encodeFields(credential);
  if (value.length > limits.importedTokenMaxCharacters) throw malformed('it is too long');
  if (!/^[\x21-\x7e]+$/.test(value)) throw malformed('a single value must be visible ASCII without spaces');
  return value;
}

/**
 * Returns the fields of a stored value, or `undefined` for a plain token. If the secret of a shaped value is inside a
 * URL, the result also contains the parts of that URL, such as `user` and `host`.
 */
export function fieldsOf(value: string): Fields | undefined {
  const shaped = shapedOf(value);
  if (shaped !== undefined) return { ...urlWithPassword(shaped.members[shaped.secret])?.login, ...shaped.members };
  if (!value.startsWith(`{"${MARK}":`)) return undefined;
  try {
    const { [MARK]: _name, ...fields } = JSON.parse(value) as Fields;
    return encodeFields(fields) === value ? fields : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the secret part of a value, such as the password, or all of a plain token. Scans search for this part, and
 * logs redact it.
 */
export function secretOf(value: string): string {
  const shaped = shapedOf(value);
  if (shaped !== undefined) return secretIn(shaped.members[shaped.secret]);
  const fields = fieldsOf(value);
  return fields?.[secretNameOf(fields)] ?? value;
}

/**
 * Returns the value with one character of its secret changed, as a negative control for login tests. The form stays the
 * same, so that a server refuses the value because it is wrong and not because it is malformed.
 */
export function withWrongSecret(value: string): string {
  const secret = secretOf(value);
  const at = Math.floor(secret.length * 0.75);
  const wrong = `${secret.slice(0, at)}${secret[at] === '0' ? '1' : '0'}${secret.slice(at + 1)}`.toWellFormed();
  const shaped = shapedOf(value);
  if (shaped !== undefined) {
    const spoil = (text: string): string => {
      const url = urlWithPassword(text);
      return url?.withAccount({ user: url.login.user, password: wrong }) ?? wrong;
    };
    const holders = Object.entries(shaped.members).filter(([, text]) => secretIn(text) === secret);
    return withMembers(shaped, Object.fromEntries(holders.map(([name, text]) => [name, spoil(text)])));
  }
  const fields = fieldsOf(value);
  return fields === undefined ? wrong : encodeFields({ ...fields, [secretNameOf(fields)]: wrong });
}

/**
 * Checks that `next` can replace `current`: it must have the same field names and structure, and a different secret.
 * Throws `credential_malformed` otherwise. Templates depend on the existing fields, and an issuer must not add any,
 * because fields become environment variables.
 */
export function assertSuccessor(current: string, next: string): void {
  const namesOf = (value: string) => Object.keys(fieldsOf(value) ?? {}).join(', ');
  if (namesOf(current) !== namesOf(next))
    throw malformed(`it must have the fields of the current version: ${namesOf(current) || 'none'}`);
  if (layoutOf(current) !== layoutOf(next))
    throw malformed(
      'it must have the same structure as the current version, and a URL must keep its scheme and its parameters',
    );
  if (secretOf(current) === secretOf(next)) throw malformed('it has the same secret as the current version');
}

/** Returns a text that describes everything that determines the variable names of a shaped value, for comparison. */
function layoutOf(value: string): string | undefined {
  const shaped = shapedOf(value);
  if (shaped === undefined) return undefined;
  const { shape, secret, system, members } = shaped;
  const { scheme, login } = urlWithPassword(members[secret]) ?? {};
  const parameters = [...new URLSearchParams(login?.parameters).keys()].sort();
  return JSON.stringify([shape, secret, system, Object.keys(members), scheme, parameters, !login?.host, !login?.user]);
}

function encodeFields(fields: unknown): string {
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw malformed('it must be a string, or an object of strings');
  const entries = Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1));
  if (entries.length > MOST_FIELDS) throw malformed(`it has more than ${MOST_FIELDS} fields`);
  for (const [name, text] of entries) {
    if (!/^[A-Za-z]\w{0,63}$/.test(name) || name === MARK)
      throw malformed('a field name must start with a letter, and have only letters, digits and _');
    if (typeof text !== 'string' || /\p{Cc}|\p{Cs}/u.test(text))
      throw malformed('each field must be a string without control characters');
  }
  const sorted: Fields = Object.fromEntries(entries);
  return toVisibleJson({ [MARK]: secretNameOf(sorted), ...sorted });
}

function secretNameOf(fields: Fields): string {
  const [name] = SECRET_NAMES.flatMap((form) => Object.keys(fields).filter((one) => form.test(one) && fields[one]));
  if (name === undefined) throw malformed('no field is named like a password, secret, token or key');
  return name;
}
