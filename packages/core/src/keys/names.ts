/** Names of hosts, secrets and purposes. They cannot contain the NUL byte that separates the parts of signed data. */
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';

const HOST_ID = /^[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?$/;
/** Names are keys of JSON objects, and every object inherits `constructor`. */
const SECRET_NAME = /^(?!constructor$)[a-z0-9-]+$/;

export function isHostId(text: unknown): text is string {
  return typeof text === 'string' && text.length <= limits.hostIdCharacters && HOST_ID.test(text);
}

/** Returns the host id unchanged; throws `malformed_host_id`. */
export function parseHostId(text: unknown): string {
  if (!isHostId(text)) throw new RollcallError('malformed_host_id');
  return text;
}

/** Returns the name of a secret unchanged; throws `malformed_secret_name`. `master` is a valid name. */
export function parseSecretName(text: unknown): string {
  if (!isSecretName(text)) throw new RollcallError('malformed_secret_name');
  return text;
}

/** The purpose of a derived key or a challenge. It has the same syntax as the name of a secret. */
export function parsePurpose(text: unknown): string {
  if (!isSecretName(text)) throw new RollcallError('malformed_secret_name', { what: 'purpose' });
  return text;
}

function isSecretName(text: unknown): text is string {
  return typeof text === 'string' && text.length <= limits.secretNameCharacters && SECRET_NAME.test(text);
}
