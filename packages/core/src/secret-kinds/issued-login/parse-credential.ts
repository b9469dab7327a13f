/**
 * Parses a credential in the forms in which operators supply it (a single token, a URL, environment variables or JSON),
 * and returns the value that the hub stores. No error message includes any part of the credential's values.
 *
 * The result is unshaped, which is a plain token or a set of fields (`fields.ts`), wherever that represents the input
 * correctly, because agents of release 0.3 understand only those forms. Otherwise it is a shaped value (`shaped.ts`),
 * which records the form of the input.
 */
import { utf8 } from '../../bytes.ts';
import { isRollcallError, RollcallError } from '../../errors.ts';
import { isEnvFile, parseEnvFile, parseTokenFile } from '../../keys/index.ts';
import { likelySecrets, rankOf, relatedTo } from './field-names.ts';
import { encodeCredential, fieldsOf } from './fields.ts';
import { hasLoginFields, inferSystem, loginIn, namedOf } from './login.ts';
import { isDatabaseUrl, type System, systems } from './login-url.ts';
import { parsePostgresLogin } from './postgres-login.ts';
import {
  encodeShaped,
  MEMBER_NAME,
  type Members,
  malformed,
  membersOf,
  type Shape,
  secretIn,
  UNNAMED,
  urlWithPassword,
} from './shaped.ts';

/**
 * The operator's answers to ambiguities in the input. The error `credential_ambiguous` specifies the missing answer in
 * `question`, and its possible values in `choices`.
 */
export interface Answers {
  /** The name of the field that contains the secret. */
  readonly secretField?: string | undefined;
  readonly database?: System | undefined;
  /** Whether all of a text such as `abc=def` is the secret, and not the assignment of a variable. */
  readonly literal?: boolean | undefined;
}

/** Environment variables by name. The value is `null` if different programs would parse it differently. */
export type Variables = ReadonlyMap<string, string | null>;

const MOST_VARIABLES = 1_000;
const URL_FORM = 'write SCHEME://USER:PASSWORD@HOST:PORT/DATABASE, with one host and with %XX for special characters';

/**
 * Parses text in any supported form, and returns the value to store. `name` is the field name that a bare URL receives.
 * Throws `credential_malformed` or `malformed_file` for invalid input, and `credential_ambiguous` if one of `answers`
 * is needed.
 */
export function parseCredential(given: string, answers: Answers = {}, name: string = UNNAMED): string {
  const text = given.trim();
  if (answers.literal === true || text.startsWith('{')) return parseValue(text, answers);
  if (/^["'`]/.test(text)) throw malformed('the value is in quotes; remove them');
  if (/^\[\s*["{]/.test(text)) throw malformed('it is a JSON list; give one object');
  if (!isEnvFile(utf8(text))) return parseValue(text, answers, name);
  if (answers.literal === undefined && !isAssignment(text))
    throw ambiguous('literal', 'the text before = may be the name of a variable, or a part of the secret', []);
  return parseVariables(parseEnvFile(utf8(text)), undefined, answers);
}

/**
 * Like `parseCredential`, but for the value of a variable or of a key in a secret store, where `=` is an ordinary
 * character and never an assignment.
 */
export function parseValue(text: string, answers: Answers = {}, name: string = UNNAMED): string {
  if (answers.literal === true || fieldsOf(text) !== undefined) return parseUnshaped(text);
  const plain = unlessMalformed(() => parseUnshaped(text));
  if (text.startsWith('{'))
    return plain !== undefined && isUnshapedSufficient(plain, answers) ? plain : parseJsonCredential(text, answers);
  if (plain !== undefined && hasLoginFields(plain) && answers.database === undefined) return plain;
  if (isDatabaseUrl(text) || urlWithPassword(text) !== undefined) {
    const member = MEMBER_NAME.test(name) ? name : UNNAMED;
    return encode('url', JSON.stringify({ [member]: text }), member, answers);
  }
  if ((answers.secretField ?? answers.database) !== undefined)
    throw malformed('it is a single value, and has no fields');
  return parseUnshaped(text);
}

/**
 * Parses only the forms that agents of release 0.3 understand: a plain PostgreSQL URL, JSON with strings and integers,
 * or a single token. A value that is already encoded is returned unchanged. Throws `credential_malformed` or
 * `malformed_file`.
 */
export function parseUnshaped(text: string): string {
  if (fieldsOf(text) !== undefined) return text;
  if (/^postgres(?:ql)?:\/\//.test(text)) return encodeCredential(parsePostgresLogin(text));
  if (!text.startsWith('{')) return parseTokenFile(utf8(text));
  try {
    return encodeCredential(JSON.parse(text, (_name, one: unknown) => (Number.isSafeInteger(one) ? String(one) : one)));
  } catch (error) {
    throw isRollcallError(error) ? error : malformed('invalid JSON');
  }
}

/** Returns a shaped value for a JSON object. Throws `credential_malformed` or `credential_ambiguous`. */
export function parseJsonCredential(json: string, answers: Answers = {}): string {
  return encode('json', json, chooseSecret(membersOf(json), answers), answers);
}

/**
 * Returns a shaped value for the variables in `names`. Without `names`, it selects the secret and the variables that
 * belong to it, such as the user and the host. Throws `credential_malformed` or `credential_ambiguous`.
 */
export function parseVariables(all: Variables, names: readonly string[] | undefined, answers: Answers = {}): string {
  if (all.size > MOST_VARIABLES) throw malformed(`it has more than ${MOST_VARIABLES} variables`);
  // A variable with an ambiguous value may be the secret, so keep it as a candidate, with its name as a placeholder.
  const offered =
    names === undefined
      ? Object.fromEntries([...all].map(([name, text]) => [name, text ?? name]))
      : pickVariables(all, names);
  const secret = chooseSecret(offered, answers);
  const members = pickVariables(all, names ?? relatedTo(secret, offered));
  const isUrl = Object.keys(members).length === 1 && urlWithPassword(members[secret]) !== undefined;
  return encode(isUrl ? 'url' : 'variables', JSON.stringify(members), secret, answers);
}

/** Returns the variables in `names`. Throws `credential_malformed` if one is missing or has an ambiguous value. */
export function pickVariables(all: Variables, names: readonly string[]): Members {
  const read = (name: string): string => {
    const text = all.get(name);
    const shown = isPlainName(name) ? name : 'a variable';
    if (text === undefined) throw malformed(`${shown} is missing`);
    if (text === null)
      throw malformed(`programs read the value of ${shown} in different ways; set it once, in single quotes`);
    return text;
  };
  return Object.fromEntries(names.map((name) => [name, read(name)]));
}

/** Returns whether the text clearly sets variables, as opposed to being a single token that contains `=`. */
export function isAssignment(text: string): boolean {
  if (!isEnvFile(utf8(text))) return false;
  const [name = ''] = text.split('=', 1);
  const looksLikeVariableName = /^[A-Z\d]+_[A-Z\d_]+$/.test(name) || rankOf(name, text.slice(name.length + 1)) >= 0;
  return /\s/.test(text) || (isPlainName(name) && looksLikeVariableName);
}

/** Returns the result of `read`, or `undefined` if it throws `credential_malformed` or `malformed_file`. */
export function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isRollcallError(error, 'credential_malformed') || isRollcallError(error, 'malformed_file')) return undefined;
    throw error;
  }
}

/**
 * Returns whether the unshaped value `plain` represents the JSON correctly: its secret field is the right one, and is
 * not a URL. Such JSON stays unshaped, so that it keeps the same files and variables, and works with agents of release
 * 0.3.
 */
function isUnshapedSufficient(plain: string, { secretField, database }: Answers): boolean {
  const { members = {}, secret = '' } = namedOf(plain) ?? {};
  const text = members[secret];
  if (database !== undefined || secretIn(text) !== text) return false;
  if (secretField !== undefined) return secretField === secret;
  const rank = rankOf(secret, text);
  const isRival = (name: string): boolean => secretIn(members[name]) !== text && rankOf(name, members[name]) <= rank;
  return rank >= 0 && !likelySecrets(members).some(isRival);
}

/**
 * Returns the name of the field that contains the secret. Throws `credential_ambiguous` if there are several candidates
 * or the operator's choice is unusable, and `credential_malformed` if the secret is missing or empty.
 */
function chooseSecret(members: Members, { secretField }: Answers): string {
  const filled = Object.keys(members).filter((name) => members[name] !== '');
  if (secretField !== undefined && filled.includes(secretField)) return secretField;
  const likely = likelySecrets(members);
  const hasEmptySecret = Object.keys(members).some((name) => members[name] === '' && rankOf(name, name) >= 0);
  const hasOnlyEmptySecrets = likely.length === 0 && hasEmptySecret;
  if (filled.length === 0 || hasOnlyEmptySecrets) throw malformed('its secret is missing or empty');
  const choices = likely.length > 0 ? likely : filled;
  const ask = (cause: string): RollcallError => ambiguous('secretField', cause, choices.filter(isPlainName));
  if (secretField !== undefined) throw ask('the chosen field is missing or empty');
  if (choices.length === 1) return choices[0] as string;
  throw ask(likely.length > 0 ? 'several fields look like a secret' : 'no field is named like a secret');
}

function encode(shape: Shape['shape'], json: string, secret: string, { database }: Answers): string {
  const named = { members: membersOf(json), secret };
  const text = named.members[secret] ?? '';
  if (isDatabaseUrl(text) && urlWithPassword(text) === undefined) throw malformed(URL_FORM);
  const system = database ?? inferSystem(named);
  const { user, host, dbname } = loginIn(named);
  // Hosts test a login before they switch to it, so they must know its protocol.
  const looksLikeDatabaseLogin = user && host && (dbname || /^(?:db|database)/i.test(secret));
  if (system === undefined && looksLikeDatabaseLogin)
    throw ambiguous('database', 'the login does not say which kind of database it is for', systems);
  return encodeShaped({ shape, secret, system, json });
}

/**
 * Returns whether a name consists of short words, and is therefore safe to show in a message. Other text before a `=`
 * may be a secret, such as a line of base64.
 */
export function isPlainName(name: string): boolean {
  const isWord = (word: string): boolean => /^(?:[A-Z]{0,14}|[A-Z]?[a-z]{1,14})\d{0,2}$/.test(word);
  return MEMBER_NAME.test(name) && name.split(/[_.-]|(?<=[a-z]{2})(?=[A-Z])/).every(isWord);
}

function ambiguous(question: keyof Answers, cause: string, choices: readonly string[]): RollcallError {
  return new RollcallError('credential_ambiguous', { question, cause, choices: choices.slice(0, 20) });
}
