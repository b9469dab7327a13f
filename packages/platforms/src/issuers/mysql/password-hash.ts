/** Passwords as the servers store them. Statements get only these, because MariaDB logs a statement as it was sent. */
import { hash } from 'node:crypto';

const NATIVE = 'mysql_native_password';
const CACHING = 'caching_sha2_password';
const SALT_BYTES = 20;
const ROUNDS = 5_000;
/** The agent computes the rounds without a pause, and an account can choose them. */
const MOST_ROUNDS = 200_000;
const ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

export const passwordPlugins: readonly string[] = [NATIVE, CACHING, 'sha256_password'];

/** `salt` has 20 ASCII characters. */
export function hashPassword(plugin: string, password: string, salt: string, rounds: number = ROUNDS): string {
  if (plugin === NATIVE) return `*${hash('sha1', hash('sha1', password, 'buffer'), 'hex').toUpperCase()}`;
  return formatHash(plugin, salt, rounds, shaCrypt(Buffer.from(password), Buffer.from(salt), rounds));
}

/** MySQL 9.7 can store PBKDF2 as `$B$`. */
export function unknownFormatOf(plugin: string, stored: string): string | undefined {
  return plugin === CACHING ? /^\$(?!A\$)\w{1,8}\$/.exec(stored)?.[0] : undefined;
}

export function matchesHash(plugin: string, password: string, stored: string): boolean {
  if (!passwordPlugins.includes(plugin) || stored === '' || unknownFormatOf(plugin, stored)) return false;
  const start = plugin === CACHING ? 7 : 3;
  const computed = hashPassword(plugin, password, stored.slice(start, start + SALT_BYTES), roundsOf(plugin, stored));
  return computed === (plugin === NATIVE ? stored.toUpperCase() : stored);
}

export function roundsOf(plugin: string, stored: string): number {
  const rounds = (plugin === CACHING && Number.parseInt(stored.slice(3, 6), 16) * 1_000) || ROUNDS;
  if (rounds > MOST_ROUNDS)
    throw new Error(
      `the password hash uses more than ${MOST_ROUNDS} rounds; lower caching_sha2_password_digest_rounds, and set the password again`,
    );
  return rounds;
}

/** No password has such a hash. It records who locked an account, so that `enable` never undoes an operator's lock. */
export function unusableHash(plugin: string, lockedBy: 'issuer' | 'operator'): string {
  const digit = lockedBy === 'issuer' ? '1' : '2';
  return plugin === NATIVE
    ? `*${digit.repeat(40)}`
    : formatHash(plugin, digit.repeat(SALT_BYTES), ROUNDS, digit.repeat(43));
}

function formatHash(plugin: string, salt: string, rounds: number, digest: string): string {
  const thousands = (rounds / 1_000).toString(16).toUpperCase().padStart(3, '0');
  return plugin === CACHING ? `$A$${thousands}$${salt}${digest}` : `$5$${salt}$${digest}`;
}

/** SHA-256 crypt. Its specification cuts the salt at 16 bytes, and MySQL does not. */
function shaCrypt(password: Buffer, salt: Buffer, rounds: number): string {
  const digest = (parts: readonly Buffer[]): Buffer => hash('sha256', Buffer.concat(parts), 'buffer');
  const stretch = (part: Buffer, times: number): Buffer => Buffer.alloc(part.length, digest(Array(times).fill(part)));
  const alternate = digest([password, salt, password]);
  const start = [password, salt, Buffer.alloc(password.length, alternate)];
  for (let bits = password.length; bits > 0; bits >>= 1) start.push(bits & 1 ? alternate : password);
  let state = digest(start);
  const key = stretch(password, password.length);
  const pepper = stretch(salt, 16 + state.readUInt8(0));
  const none = Buffer.alloc(0);
  for (let round = 0; round < rounds; round++)
    state = digest([
      round % 2 ? key : state,
      round % 3 ? pepper : none,
      round % 7 ? key : none,
      round % 2 ? state : key,
    ]);
  const groups = Array.from({ length: 10 }, (_, group) => [0, 10, 20].map((offset) => (group * 21 + offset) % 30));
  return [...groups, [31, 30]]
    .flatMap((positions) => {
      const word = positions.reduce((sum, position) => (sum << 8) | state.readUInt8(position), 0);
      return Array.from({ length: positions.length + 1 }, (_, index) => ALPHABET[(word >> (6 * index)) & 63]);
    })
    .join('');
}
