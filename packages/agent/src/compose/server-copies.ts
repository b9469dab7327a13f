/** Finds the passwords that a database container keeps from its first start, because no rotation creates it again. */
import { findEarlier } from '@rollcall/core/internal/managed-files';
import { versionIn } from '@rollcall/core/internal/run';
import type { KnownSecret } from './compare-settings.ts';

/** A database server of the project, with the variables that only its first start reads. */
export interface ServerVariables {
  readonly unit: string;
  readonly variables: ReadonlyMap<string, string>;
}

interface SecretInFile extends Pick<KnownSecret, 'values' | 'earlier'> {
  readonly secret: string;
  /** Absent before the agent manages the file. */
  readonly holding?: number | undefined;
}

export interface ServerCopy {
  readonly unit: string;
  readonly variable: string;
  readonly secret: string;
  /** The project's files have another version. */
  readonly isStale: boolean;
}

/** Returns each variable that has a version of one of these secrets, also one that the host has since forgotten. */
export function findServerCopies(servers: readonly ServerVariables[], files: readonly SecretInFile[]): ServerCopy[] {
  const bySecret = [...Map.groupBy(files, ({ secret }) => secret)];
  return servers.flatMap(({ unit, variables }) =>
    [...variables].flatMap(([variable, text]) =>
      bySecret.flatMap(([secret, same]) =>
        same.some((file) => isVersionOf(text, file))
          ? { unit, variable, secret, isStale: same.every((file) => isReplacedIn(text, file)) }
          : [],
      ),
    ),
  );
}

function isVersionOf(text: string, { values, earlier = [] }: SecretInFile): boolean {
  const forgotten = [...findEarlier(Buffer.from(`\n${text}\n`), earlier)].map(({ value }) => value);
  return [...values.values(), ...forgotten].some(({ secret }) => secret === text);
}

function isReplacedIn(text: string, { values, holding }: SecretInFile): boolean {
  return holding !== undefined && values.get(versionIn(holding))?.secret !== text;
}
