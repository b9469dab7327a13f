/** What the names of fields and variables say about their values. */
import { isDatabaseUrl } from './login-url.ts';
import { type Members, secretIn, urlWithPassword } from './shaped.ts';

/** In the order of preference. They match names in the form of `wordsOf`. */
const SECRETS = [/(?:password|passwd|(?:^|_)pass|_pwd?|redis(?:cli)?_auth)$|^pwd?$/, /secret/, /token$/, /key$/];
const NO_SECRET =
  /(?:_|secret)(?:name|id|arn|ref|path|file|type|version|region|length|ttl|at)$|(?:^|_)(?:public|publishable)_|ssl_?key$/;
const SECRET_ENDING = /(?:secret(?:access)?key|password|passwd|pass|pwd?|secret|token|key|auth|ur[il]|dsn)$/;

/** What follows the common start of a credential's names, in the order of preference. */
const ROLES = {
  user: ['user', 'username', 'login', 'uid'],
  host: ['socket', 'host', 'hostname', 'server'],
  port: ['port', 'tcpport'],
  dbname: ['dbname', 'database', 'databasename', 'db', 'name'],
  url: ['url', 'uri', 'jdbcurl', 'dsn'],
  engine: ['scheme', 'engine', 'driver', 'adapter', 'dialect', 'connection'],
  sslmode: ['sslmode'],
  sslrootcert: ['sslrootcert'],
  ssl: ['ssl', 'tls'],
  id: ['id', 'keyid', 'accesskeyid', 'accesskey', 'key'],
} as const;

export type Role = keyof typeof ROLES;

/** A lower rank is more likely to be the secret. Returns -1 if the field is not a secret. */
export function rankOf(name: string, text = ''): number {
  if (urlWithPassword(text) !== undefined) return 0;
  const words = wordsOf(name);
  if (/^(?:|true|false)$/.test(text) || NO_SECRET.test(words) || name === 'PWD') return -1;
  return SECRETS.findIndex((form) => form.test(words));
}

/** The fields that may be the secret, likeliest first, and one for each value. */
export function likelySecrets(members: Members): string[] {
  const rank = (name: string): number => rankOf(name, members[name]);
  const names = Object.keys(members)
    .filter((name) => rank(name) >= 0)
    .sort((a, b) => rank(a) - rank(b));
  // Beside `api_secret`, `api_key` says whose secret it is.
  const ids = names.filter((name) => rank(name) === 1).flatMap((name) => namesFor('id', members, name));
  const secrets = names.map((name) => secretIn(members[name]));
  return names.filter((name, at) => !ids.includes(name) && secrets.indexOf(secrets[at] ?? '') === at);
}

/** `DB_USER` is the user of `DB_PASSWORD`, and `SMTP_USER` is not. */
export function namesFor(role: Role, members: Members, secret: string): string[] {
  const prefix = prefixOf(secret);
  const names = Object.keys(members).filter((name) => name !== secret);
  // Alone, `name` can be the name of anything.
  const wanted = ROLES[role].map((ending) => prefix + ending).filter((one) => one !== 'name');
  return wanted.flatMap((one) => names.filter((name) => lettersOf(name) === one));
}

/** The variables with the user, key id, address and settings of this secret. */
export function partsOf(secret: string, members: Members): string[] {
  return (Object.keys(ROLES) as Role[]).flatMap((role) => namesFor(role, members, secret));
}

/** The variables that belong to this secret. A program's other settings and secrets must not reach other hosts. */
export function relatedTo(secret: string, members: Members): string[] {
  const own = secretIn(members[secret]);
  const isCopy = (name: string): boolean =>
    secretIn(members[name]) === own &&
    rankOf(name, members[name]) >= 0 &&
    [secret, name].some((one) => isDatabaseUrl(members[one] ?? ''));
  const copies = Object.keys(members).filter((name) => name === secret || isCopy(name));
  const others = likelySecrets(members);
  const parts = copies.flatMap((copy) => partsOf(copy, members)).filter((name) => !others.includes(name));
  return Object.keys(members).filter((name) => copies.includes(name) || parts.includes(name));
}

export function prefixOf(secret: string): string {
  return lettersOf(secret).replace(SECRET_ENDING, '');
}

function wordsOf(name: string): string {
  return name.replaceAll(/(?<=[a-z\d])(?=[A-Z])|[.-]/g, '_').toLowerCase();
}

function lettersOf(name: string): string {
  return name.replaceAll(/[_.-]/g, '').toLowerCase();
}
