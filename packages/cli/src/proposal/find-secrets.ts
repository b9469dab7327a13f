/** Finds the secrets of an environment file, and the variables that belong to each. */
import {
  inferSystem,
  type Login,
  loginIn,
  type Members,
  namesFor,
  partsOf,
  rankOf,
  type System,
  urlWithPassword,
} from '@rollcall/core/internal/credentials';
import { findLikelyUse } from '@rollcall/core/internal/declaring';

/** A variable that contains a secret. */
export interface Holder {
  readonly name: string;
  /** The variables with its user, key id and address. */
  readonly parts: readonly string[];
  readonly login: Login;
  readonly system: System | undefined;
}

/** The variables that contain one credential. */
export type Group = readonly [Holder, ...Holder[]];

/** Browsers get the variables with these prefixes. */
const PUBLIC = /^(?:VITE|MIX|REACT_APP)_|(?:^|_)(?:PUBLIC|PUBLISHABLE|SITE_?KEY)(?:_|$)/i;
const IDENTIFIER = /_(?:S?ID|SHA|COMMIT|REVISION|RELEASE|VERSION|HOST|BUCKET|ENDPOINT|FILE|PATH|DIR|USER(?:NAME)?)$/i;
const SETTING = /^(?:|null|none|nil|true|false|yes|no|on|off|\d{1,5}|\[\]|\.{0,2}(?:\/[a-z\d_.-]+)+)$/;
const RANDOM_WORD = /[A-Za-z\d+]{24,}/g;
/** Other than `://USER:PASSWORD@`, this also matches the connection strings of libpq, .NET and Go. */
const HAS_PASSWORD = /:\/\/[^/:@]*:.+@|\b(?:password|pwd)=|:.+@(?:tcp|unix)\(/i;

export function findSecrets(values: Members, chosen?: string): Group[] {
  const names = Object.keys(values).filter((name) => name === chosen || isSecret(name, values[name] ?? ''));
  const lists = names.map((name) => findListVariable(name, values));
  const holders = names.filter((name) => !lists.includes(name)).map((name) => readHolder(name, values));
  const ids = holders.flatMap(({ parts }) => parts);
  const groups: [Holder, ...Holder[]][] = [];
  for (const holder of holders.filter(({ name }) => !ids.includes(name))) {
    const group = groups.find((others) => others.every((other) => isSameCredential(holder, other)));
    if (group === undefined) groups.push([holder]);
    else group.push(holder);
  }
  return groups;
}

export function isSecret(name: string, text: string): boolean {
  if (hasInnerPassword(text)) return true;
  if (PUBLIC.test(name) || SETTING.test(text.length > 5 ? text : text.toLowerCase())) return false;
  const isRandom = text.match(RANDOM_WORD)?.some((word) => /\d/.test(word) && /\D/.test(word)) ?? false;
  if (isRandom && !IDENTIFIER.test(name)) return true;
  // ENCRYPTION also names settings, as in MAIL_ENCRYPTION=tls.
  const isKey = /(?:KEYS?|SALT|PEPPER)$/i.test(name) && findLikelyUse('', name, text) !== undefined;
  return !text.includes('://') && (isKey || rankOf(name, text) >= 0 || /PASSPHRASE$/i.test(name));
}

export function hasInnerPassword(text: string): boolean {
  return urlWithPassword(text) !== undefined || HAS_PASSWORD.test(text);
}

/** The variable in which Django, Flask or Laravel take the other versions of this key. */
export function findListVariable(name: string, values: Members): string | undefined {
  return [`${name}_FALLBACKS`, name.replace(/KEY$/, 'PREVIOUS_KEYS')].find((one) => one !== name && one in values);
}

/** Only a login has parts: APP_NAME and APP_URL do not belong to APP_KEY. */
function readHolder(name: string, values: Members): Holder {
  const text = values[name] ?? '';
  const has = (role: 'user' | 'id'): boolean => namesFor(role, values, name).some((one) => values[one] !== '');
  const related = partsOf(name, values).filter((one) => values[one] !== '' && !hasInnerPassword(values[one] ?? ''));
  const named = (parts: readonly string[]) => ({
    members: Object.fromEntries([name, ...parts].map((one) => [one, values[one] ?? ''])),
    secret: name,
  });
  const isPassword = rankOf(name, text) === 0;
  const system = isPassword ? inferSystem(named(related)) : undefined;
  const hasId = rankOf(name, text) === 1 && has('id') && findLikelyUse('', name, text) === undefined;
  const isLogin = hasId || (isPassword && (has('user') || system !== undefined));
  const parts = isLogin && !urlWithPassword(text) ? related.filter((one) => hasId || rankOf(one, values[one]) < 0) : [];
  return { name, parts, login: loginIn(named(parts)), system };
}

function isSameCredential(a: Holder, b: Holder): boolean {
  const agree = (x: string | undefined, y: string | undefined): boolean => !x || !y || x === y;
  // A password that is also used as a key or for another server must not change with a database login.
  const isAlike =
    a.system === b.system || [a, b].some(({ name, system }) => !system && /^(?:DB|DATABASE)_/i.test(name));
  return a.login.password === b.login.password && agree(a.login.user, b.login.user) && isAlike;
}
