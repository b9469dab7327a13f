/**
 * Decides which programs use each copy of a token that a scan of this host has found, and how they receive it. Such
 * programs are the copy's readers. `adapters/scan/find-readers.ts` calls these functions after the search.
 *
 * A managed file is one in which the agent replaces the secret. A program is connected if the agent reloads or restarts
 * it after such a change, and wrapped if it runs under `rollcall run`. A daemon that is neither would keep the old
 * version, so it is marked `isUnconnected`, and blocks a rotation.
 */
import { isComposeUnit, parseContainerPlace } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { unitReads } from '@rollcall/protocol/internal/units';
import type { Clue } from './likely-readers.ts';
import { type ConnectedUnit, describePlace, type SearchRequest, type TokenCopy } from './search.ts';

export type Reader = NonNullable<TokenCopy['readers']>[number];
export type Source = 'environment' | 'arguments' | 'file';

/** A unit or Compose service, a cron line, or a container or process that belongs to none of them. */
export interface Program extends Omit<Reader, 'source' | 'secrets' | 'clue' | 'isUnconnected' | 'hasFiles'> {
  readonly kind: 'unit' | 'unwrappable' | 'wrapped' | 'cron' | 'container' | 'process';
  /**
   * The id of its first process, if it is a running service of systemd or a supervisor, a running container, or listens
   * on a port.
   */
  readonly daemon?: number | undefined;
  /** Returns how the program receives this copy, or `undefined` if nothing shows that it uses the copy. */
  readonly sourceOf: (copy: TokenCopy) => Source | undefined;
  /** For a wrapped unit: whether its wrapper has this secret. */
  readonly wraps?: (secret: string) => boolean;
  /** Returns the indirect evidence, if the program is only suspected of reading this copy. */
  readonly clueOf?: (copy: TokenCopy) => Clue | undefined;
}

export interface Setup extends Pick<SearchRequest, 'tokens' | 'managed' | 'units'> {
  /**
   * Whether the host runs systemd. Without it, the agent cannot tell daemons from jobs well enough to block a rotation.
   */
  readonly hasSystemd?: boolean;
}

/** Returns the copies, each with its `readers`: at most `limits.readersPerCopy` programs, unconnected ones first. */
export function attributeCopies(copies: readonly TokenCopy[], programs: readonly Program[], setup: Setup): TokenCopy[] {
  const readers = new Map<TokenCopy, Reader[]>(copies.map((copy) => [copy, []]));
  for (const program of programs) {
    const { sourceOf, clueOf, daemon: _daemon, wraps: _wraps, ...described } = program;
    const used = copies.flatMap((copy) => {
      const source = sourceOf(copy);
      return source === undefined ? [] : { copy, source };
    });
    const secrets = [...new Set(used.map(({ copy }) => copy.secret))].sort().slice(0, limits.namedSecrets);
    const isListed = setup.units?.some(({ unit }) => unit === program.name);
    for (const { copy, source } of used) {
      const clue = clueOf?.(copy);
      readers.get(copy)?.push({
        ...described,
        name: describePlace(program.name, setup.tokens),
        source,
        ...(clue && { clue }),
        ...(setup.hasSystemd && keepsCopy(program, copy, source) && { isUnconnected: true }),
        ...(isListed && { canMovePort: false }),
        ...(isListed && isComposeUnit(program.name) && { hasFiles: true }),
        ...(secrets.length > 1 && { secrets }),
      });
    }
  }
  // The list may be truncated, and the hub needs the readers that block a rotation.
  const rank = ({ isUnconnected }: Reader): number => (isUnconnected ? 0 : 1);
  return [...readers].map(([copy, all]) => ({
    ...copy,
    readers: all.sort((a, b) => rank(a) - rank(b)).slice(0, limits.readersPerCopy),
  }));
}

/**
 * Returns whether the program is a daemon that would keep using this copy after a rotation. A wrapper for the same
 * secret replaces the program's variables and arguments, and may give it a template with a hash, so then only a plain
 * copy in a file counts.
 */
function keepsCopy(program: Program, copy: TokenCopy, source: Source): boolean {
  const { kind, daemon, addresses, wraps, clueOf } = program;
  const { secret, fileKind, hash } = copy;
  if (daemon === undefined || (fileKind ?? 'runtime') !== 'runtime') return false;
  // A container can receive the new version only after the switch. One that does not listen refuses no caller until
  // then, so it counts only if it is a suspected reader, which has no copy of its own that would block the rotation
  // later.
  if (kind === 'container') return addresses !== undefined || clueOf?.(copy) !== undefined;
  return kind !== 'wrapped' || wraps?.(secret) === false || (source === 'file' && hash === undefined);
}

/**
 * Returns an additional copy for each daemon that has read a managed file and that nothing restarts or reloads, because
 * it keeps that version in memory. This includes a daemon whose unit has loaded the file, since a program can overwrite
 * its environment and so hide the copy, unless `copies` already lists its process.
 *
 * `isStale` tells whether the file has changed since the process started. The process is then assumed to use the oldest
 * accepted version.
 */
export function findUnconnected(
  inManagedFiles: readonly TokenCopy[],
  programs: readonly Program[],
  setup: Setup,
  isStale: (pid: number, path: string) => boolean,
  copies: readonly TokenCopy[] = [],
): TokenCopy[] {
  return programs.flatMap((program) => {
    const { kind, name, daemon: pid, wraps, sourceOf } = program;
    if (pid === undefined) return [];
    const unwrapped = inManagedFiles.filter(({ secret }) => kind !== 'wrapped' || wraps?.(secret) === false);
    const isListed = ({ secret }: TokenCopy): boolean =>
      copies.some((one) => one.pid !== undefined && one.secret === secret && sourceOf(one));
    return attributeCopies(unwrapped, [program], setup).flatMap(({ place: file, readers: [reader] = [], ...copy }) => {
      const inFile = { ...copy, place: file };
      if (reader === undefined) return [];
      const isProcessAlreadyListed = reader.source !== 'file' && isListed(inFile);
      if (isProcessAlreadyListed) return [];
      if (reloadOf(inFile, setup) === 'any' || restarts(inFile, name, setup)) return [];
      const accepted = setup.tokens.filter(
        ({ secret, use }) => secret === copy.secret && (use === 'sent' || use === 'outgoing'),
      );
      const version = Math.min(copy.version, ...(isStale(pid, file) ? accepted.map((one) => one.version) : []));
      return { ...copy, version, place: reader.name, pid, readers: [{ ...reader, file }] };
    });
  });
}

/**
 * Returns `copies` without those that will be updated automatically. Such a copy has the same version as the managed
 * file that it comes from, and is in a process or container that cron or the agent starts again, in the runtime
 * directory of such a unit, or in the map that a reload command builds. A copy of the version to send in a wrapped
 * unit's runtime directory is also left out. A copy that keeps its old version after the switch is reported.
 */
export function withoutConnected(
  copies: readonly TokenCopy[],
  inManagedFiles: readonly TokenCopy[],
  programs: readonly Program[],
  setup: Setup,
): TokenCopy[] {
  const follows = (copy: TokenCopy, file: TokenCopy): boolean => {
    if (copy.secret !== file.secret || copy.version !== file.version) return false;
    if (copy.fileKind === 'map')
      return copy.place.replace(/\.\w+$/, '') === file.place && reloadOf(file, setup) === 'any';
    const isRuntime = copy.fileKind === 'runtime';
    if (copy.pid === undefined && !isRuntime && parseContainerPlace(copy.place) === undefined) return false;
    return programs.some(({ kind, name, sourceOf }) => {
      if (!sourceOf(copy)) return false;
      if (kind === 'wrapped') return isRuntime && sourceOf(file) !== undefined;
      return restarts(file, name, setup) || (kind === 'cron' && sourceOf(file) !== undefined);
    });
  };
  const isFromWrapper = (copy: TokenCopy): boolean =>
    copy.fileKind === 'runtime' &&
    setup.tokens.some(
      ({ secret, version, use }) => secret === copy.secret && version === copy.version && use === 'sent',
    ) &&
    programs.some(({ kind, sourceOf }) => kind === 'wrapped' && sourceOf(copy));
  return copies.filter((copy) => !isFromWrapper(copy) && !inManagedFiles.some((file) => follows(copy, file)));
}

/**
 * Returns what the agent reloads when this managed file changes: a unit, `any` for a signal or command, or `undefined`
 * for nothing.
 */
function reloadOf(copy: TokenCopy, { managed = [] }: Setup): string | undefined {
  return managed.find(({ path, secret }) => path === copy.place && secret === copy.secret)?.reloads;
}

/** Whether the agent reloads or restarts the unit when this managed file changes. */
function restarts(file: TokenCopy, name: string, setup: Setup): boolean {
  const written = reloadOf(file, setup);
  if (written !== undefined && [written, `${written}.service`].includes(name)) return true;
  return setup.units?.some((one) => one.unit === name && isConnected(one, file)) === true;
}

/** Returns whether the unit is connected to the file and the secret of this copy. */
export function isConnected(unit: ConnectedUnit, { place, secret }: TokenCopy): boolean {
  return unitReads(unit, { path: place, secret });
}
