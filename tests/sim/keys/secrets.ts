/** The keys of the scenario, and the files that have them before Rollcall. */
import type { ManagedFile } from '../restarts/managed-files.ts';

export const SIGNS = 'session';
export const ENCRYPTS = 'data';
/** It encrypts too, but nobody has declared that. */
export const LIKELY = 'app-key';
export const LIFETIME_MS = 90_000;

export const imported: Readonly<Record<string, string>> = {
  [ENCRYPTS]: 'q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA=',
  [LIKELY]: 'Zm9vYmFyYmF6cXV4MTIzNDU2Nzg5MGFiY2RlZmdoaWo=',
};

/** From a rotation of `ENCRYPTS` by hand. An archive that nothing re-encrypts still needs it. */
export const EARLIER_KEY = 'dGhlLWtleS1mcm9tLWJlZm9yZS1Sb2xsY2FsbC0wMDE=';

/** The keys that programs have without Rollcall. */
export function firstKeysOf(secret: string): string[] {
  return [imported[secret] ?? '', ...(secret === ENCRYPTS ? [EARLIER_KEY] : [])];
}

export function formatFile(keys: readonly string[]): string {
  return `# for the nightly export\r\nAPP_KEY=${keys.join()}\r\nTARGET=/srv/export\r\n`;
}

export function parseFile(text: string): string[] {
  return /^APP_KEY=(.*)/m.exec(text)?.[1]?.split(',') ?? [];
}

export function createFile(secret: string, keys: readonly string[] = firstKeysOf(secret)): ManagedFile {
  const config = {
    name: `file-${secret}`,
    secret,
    path: `/etc/${secret}.env`,
    mode: 0o400,
    variable: 'APP_KEY',
    inPlace: true,
  } as const;
  return { config, text: formatFile(keys) };
}
