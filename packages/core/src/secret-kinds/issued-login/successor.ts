/** Reads a new version in the shape of the current one, which settles every question that an import would ask. */
import { utf8 } from '../../bytes.ts';
import { isEnvFile, parseEnvFile } from '../../keys/index.ts';
import { encodeCredential, fieldsOf } from './fields.ts';
import { hasLoginFields, namedOf } from './login.ts';
import { formatLoginUrl, type Login } from './login-url.ts';
import { isAssignment, parseUnshaped, pickVariables, unlessMalformed } from './parse-credential.ts';
import {
  encodeShaped,
  type Members,
  malformed,
  membersOf,
  type Shaped,
  shapedOf,
  urlWithPassword,
  withMembers,
} from './shaped.ts';

/** What an issuer's command gets in `credential`. */
export function commandInputOf(value: string): unknown {
  const shaped = shapedOf(value);
  if (shaped === undefined) return fieldsOf(value) ?? value;
  return shaped.shape === 'url' ? shaped.members[shaped.secret] : JSON.parse(shaped.json);
}

/**
 * For a command's answer. One with other names is still returned, so that the issuer can destroy it after
 * `assertSuccessor` has refused it. Throws `credential_malformed`.
 */
export function parseSuccessor(current: string, answer: unknown): string {
  if (fieldsOf(current) === undefined || !answer) return encodeCredential(answer);
  const text = typeof answer === 'string' ? answer : JSON.stringify(answer);
  return unlessMalformed(() => parseGivenSuccessor(current, text)) ?? encodeCredential(answer);
}

/** For the text of an operator's file. Throws `credential_malformed` or `malformed_file`. */
export function parseGivenSuccessor(current: string, given: string): string {
  const text = given.trim();
  const shaped = shapedOf(current);
  if (shaped !== undefined) return fitShape(shaped, text);
  const fields = fieldsOf(current);
  if (fields !== undefined) {
    const isJson = text.startsWith('{') && fieldsOf(text) === undefined;
    return isJson ? encodeCredential(membersOf(text)) : parseUnshaped(isAssignment(text) ? onlyValueIn(text) : text);
  }
  if (text.startsWith('{"') && !current.startsWith('{'))
    throw malformed('it must be a single value like the current version, not a JSON object');
  if (isEnvFile(utf8(current))) return text;
  if (isAssignment(text)) return onlyValueIn(text);
  if (/^[A-Z_]+=[^=]/.test(text)) throw malformed('the file must contain only the value, without NAME=');
  return text;
}

function fitShape(shaped: Shaped, text: string): string {
  const members = readMembers(shaped, text);
  const namesOf = (of: Members): string => Object.keys(of).sort().join();
  if (namesOf(members) === namesOf(shaped.members)) return withMembers(shaped, members);
  if (!Object.hasOwn(members, shaped.secret)) throw lacksFields(shaped);
  const isJson = text.startsWith('{') && fieldsOf(text) === undefined;
  return encodeShaped({ ...shaped, json: isJson ? text : JSON.stringify(members) });
}

function readMembers(shaped: Shaped, text: string): Members {
  const { shape, members, secret } = shaped;
  const names = Object.keys(members);
  const scheme = shape === 'url' ? urlWithPassword(members[secret])?.scheme : undefined;
  // The command line sends a plain PostgreSQL URL as fields.
  if (scheme?.startsWith('postg') && hasLoginFields(text))
    return { [secret]: formatLoginUrl(scheme, fieldsOf(text) as Login) };
  if (text.startsWith('{')) return namedOf(text)?.members ?? membersOf(text);
  if (isAssignment(text) || text.startsWith(`${secret}=`)) {
    const variables = parseEnvFile(utf8(text));
    return shape === 'url' && !variables.has(secret)
      ? { [secret]: onlyValueIn(text) }
      : pickVariables(variables, names);
  }
  if (names.length > 1) throw lacksFields(shaped);
  return { [secret]: text };
}

function onlyValueIn(text: string): string {
  const variables = parseEnvFile(utf8(text));
  if (variables.size !== 1) throw malformed('it must be one value, like the current version');
  return Object.values(pickVariables(variables, [...variables.keys()])).join('');
}

function lacksFields({ members }: Shaped): Error {
  return malformed(`it must have the fields of the current version: ${Object.keys(members).join(', ')}`);
}
