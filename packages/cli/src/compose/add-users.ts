/** Adds the files that have the user of a login, where a Compose service gets the password from another. */
import { posix } from 'node:path';
import type { Target } from '@rollcall/agent/internal/compose';
import { pairLogin, valueIn } from '@rollcall/core/internal/managed-files';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { HeldSecret } from '../services/managed-files.ts';
import type { FoundFile } from '../units/find-secrets.ts';

const VARIABLE = 'environment.';

/** `files` are by their real path, and include those of the project without a secret. `settings` are those of the service. */
export function addUsers(
  files: ReadonlyMap<string, FoundFile>,
  { containers: [{ Mounts }] }: Target,
  settings: ReadonlyMap<string, string>,
  held: readonly HeldSecret[],
): FoundFile[] {
  const variables = new Map(
    [...settings].flatMap(([key, text]) => (key.startsWith(VARIABLE) ? [[key.slice(VARIABLE.length), text]] : [])),
  );
  const seen = [...files].map(([real, file]) => {
    const path = [real, file.path].find((one) => Mounts.some(({ Source }) => Source && isWithin(one, Source))) ?? real;
    const mount = Mounts.find(({ Source }) => Source && isWithin(path, Source));
    return { ...file, seenAs: mount && posix.join(mount.Destination, path.slice(mount.Source.length)) };
  });
  const logins = held.flatMap(({ secret, versions }) => {
    const values = versions.map(({ token }) => valueIn(token));
    return values.some(({ user }) => user !== '') ? { secret, byPath: pairLogin(variables, seen, values) } : [];
  });
  return [...files.values()].map((file) => {
    const pairings = logins.flatMap(({ secret, byPath }) => {
      const pairing = byPath.get(file.path);
      return pairing ? [[secret, pairing] as const] : [];
    });
    const secrets = [...new Set([...file.secrets, ...pairings.map(([secret]) => secret)])];
    return { ...file, secrets, pairings: Object.fromEntries(pairings) };
  });
}
