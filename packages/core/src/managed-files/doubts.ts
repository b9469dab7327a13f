/** Which copies become places only if a person names them. */
import type { Copy } from './copies.ts';
import { isDistinct, isPassword, leadOf } from './find-words.ts';

const OF_KEY = /key|secret|salt|pepper|crypt|cipher|sign|hmac|passphrase|seed/i;
const OF_CREDENTIAL = /(?:secret.?)?(?:api|access|client).?(?:key|secret)|keycloak|keystone|secrets\./gi;
/** An option with a user and password, or a whole line of .pgpass or base64. */
const BEFORE_LOGIN = /(?:\s-u|--user)[\s="']*[^\s:]+:$|^(?:[^\s:]+:)+$/;

/** Returns the reason. `all` are the copies of the same program. `isKnown`: the agent has written this value. */
export function findDoubt(copy: Copy, all: readonly Copy[], isKey = false, isKnown = false): string | undefined {
  if (copy.isList) return undefined;
  // A program may use the SHA-256 of a secret as its encryption key, which it cannot do with bcrypt.
  if (copy.hash)
    return copy.hash === 'sha256' && isKeyFromHash(copy) ? 'it may be used as an encryption key' : undefined;
  if (mayBeWord(copy)) return 'it may be an ordinary word';
  const others = all.filter(
    ({ name, isComment, isList, hash }) => !isComment && !isList && !hash && name !== copy.name.replace(/^#/, ''),
  );
  if (others.length > 0 && (isKey || isNamedAsKey(copy))) return 'it may have another purpose';
  const differs = others.some(({ value }) => value.secret !== copy.value.secret);
  return differs && !isKnown && !isNamedAsCredential(copy)
    ? 'it contains a different version of the secret'
    : undefined;
}

/** Data may depend on a key, so overwriting one by mistake cannot be undone. */
export function isNamedAsKey({ name }: Copy): boolean {
  return OF_KEY.test(name.replaceAll(OF_CREDENTIAL, ''));
}

function isKeyFromHash(copy: Copy): boolean {
  return isNamedAsKey(copy) && !/hash|sha-?2|digest/i.test(copy.setting);
}

export function isNamedAsCredential(copy: Copy): boolean {
  return isPassword(copy.layer.text, copy) || /auth(?:orization)?$/i.test(copy.setting);
}

/** `mkdir -p shop` and `chown shop:shop` have the syntax of a login. */
function mayBeWord({ value, layer: { text }, from, to }: Copy): boolean {
  if (isDistinct(value)) return false;
  const lead = leadOf(text, from);
  const isPair = value.user !== '' && lead.endsWith(`${value.user}:`) && text[to] !== '@' && !BEFORE_LOGIN.test(lead);
  return (
    isPair ||
    (/\s-[pa]\s+["']?$/.test(lead) && !/\b(?:redis-cli|valkey-cli|sshpass|mongo\w*|login) [^;|&]*$/.test(lead))
  );
}
