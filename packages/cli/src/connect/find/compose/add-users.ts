/** Adds the files that have the user of a login, where a Compose service gets the password from another. */

import { posix } from 'node:path';
import type { Target as ComposeTarget } from '@rollcall/agent/internal/compose';
import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { pairLogin, valueIn } from '@rollcall/core/internal/managed-files';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { FoundFile } from '../unit-files.ts';

type Settings = ReadonlyMap<string, string>;

const VARIABLE = 'environment.';

/** `files` are by their real path, and include those of the project without a secret. `settings` are those of the service. */
export async function addUsers(
  files: ReadonlyMap<string, FoundFile>,
  target: ComposeTarget,
  settings: Settings,
  held: readonly HeldSecret[],
): Promise<FoundFile[]> {
  const logins = held
    .map(({ secret, versions }) => ({ secret, values: versions.map(({ token }) => valueIn(token)) }))
    .filter(
      ({ secret, values }) =>
        values.some(({ user }) => user !== '') && [...files.values()].some(({ secrets }) => secrets.includes(secret)),
    );
  const { readOtherServices } = await import('@rollcall/agent/internal/compose');
  const others = logins.length > 0 ? await readOtherServices(target) : undefined;
  if (others === undefined) return [...files.values()];
  const { Mounts } = target.containers[0];
  const project = {
    files: [...files].map(([real, file]) => {
      const path =
        [real, file.path].find((one) => Mounts.some(({ Source }) => Source && isWithin(one, Source))) ?? real;
      const mount = Mounts.find(({ Source }) => Source && isWithin(path, Source));
      return { ...file, seenAs: mount && posix.join(mount.Destination, path.slice(mount.Source.length)) };
    }),
    variables: toVariables(new Map([...settings].filter(([key]) => key.startsWith(VARIABLE)))),
    others: new Map([...others].map(([service, own]) => [service, toVariables(own)])),
  };
  const paired = logins.map(({ secret, values }) => ({ secret, byPath: pairLogin(project, values) }));
  return [...files.values()].map((file) => {
    const pairings = paired.flatMap(({ secret, byPath }) => {
      const pairing = byPath.get(file.path);
      return pairing ? [[secret, pairing] as const] : [];
    });
    const secrets = [...new Set([...file.secrets, ...pairings.map(([secret]) => secret)])];
    return { ...file, secrets, pairings: Object.fromEntries(pairings) };
  });
}

function toVariables(settings: Settings): Settings {
  return new Map([...settings].map(([key, text]) => [key.replace(VARIABLE, ''), text]));
}
