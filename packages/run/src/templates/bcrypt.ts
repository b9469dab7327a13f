/** Repeatable bcrypt hashes, so that an unchanged token causes no reload. */
import { hash } from 'node:crypto';

/** bcrypt ignores the rest of a longer value. */
export const BCRYPT_MAX_BYTES = 72;
/** Cost 10. Every verifier knows `2a`, which equals `2b` and `2y` for these values. */
const SETTINGS = '$2a$10$';
const SALT_BYTES = 16;
/** More than the token files of a host need at once. */
const MAX_REMEMBERED = 4_096;

let library: typeof import('bcryptjs') | undefined;
const remembered = new Map<string, string>();

export async function loadBcrypt(beforeLoad?: () => void): Promise<void> {
  if (library !== undefined) return;
  beforeLoad?.();
  library = await import('bcryptjs');
}

/** The result shows the salt. So `saltSeed` must not depend on the value, or a guesser could test it instead of bcrypt. */
export function bcrypt(value: string, saltSeed: string): string {
  const seed = hash('sha256', `rollcall/bcrypt-salt/v1 ${saltSeed}`, 'buffer');
  return bcryptWithSalt(value, SETTINGS + loaded().encodeBase64(seed, SALT_BYTES));
}

export function bcryptWithSalt(value: string, salt: string): string {
  const key = hash('sha256', salt + value);
  if (remembered.size >= MAX_REMEMBERED) remembered.clear();
  const result = remembered.get(key) ?? loaded().hashSync(value, salt);
  remembered.set(key, result);
  return result;
}

function loaded(): NonNullable<typeof library> {
  if (library === undefined) throw new TypeError('templates: bcrypt is not loaded');
  return library;
}
