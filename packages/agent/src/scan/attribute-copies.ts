/** Decides which programs use each copy of a token, and how they get it. */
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
  /** Its first process, if it is a running service of systemd or a supervisor, a running container, or listens. */
  readonly daemon?: number | undefined;
  /** `undefined` if nothing shows that the program uses this copy. */
  readonly sourceOf: (copy: TokenCopy) => Source | undefined;
  /** For a wrapped unit: whether its wrapper has this secret. */
  readonly wraps?: (secret: string) => boolean;
  readonly clueOf?: (copy: TokenCopy) => Clue | undefined;
}

export interface Setup extends Pick<SearchRequest, 'tokens' | 'managed' | 'units'> {
  /** Without it, the agent cannot tell daemons from jobs well enough to hold a rotation. */
  readonly hasSystemd?: boolean;
}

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
  // The list may be cut, and the hub needs the readers that hold a rotation.
  const rank = ({ isUnconnected }: Reader): number => (isUnconnected ? 0 : 1);
  return [...readers].map(([copy, all]) => ({
    ...copy,
    readers: all.sort((a, b) => rank(a) - rank(b)).slice(0, limits.readersPerCopy),
  }));
}

/** A wrapper replaces the variables and arguments of its program, and may give it a template with a hash. */
function keepsCopy(program: Program, copy: TokenCopy, source: Source): boolean {
  const { kind, daemon, addresses, wraps, clueOf } = program;
  const { secret, fileKind, hash } = copy;
  if (daemon === undefined || (fileKind ?? 'runtime') !== 'runtime') return false;
  // It can get the new version only after the switch, and refuses no caller until then. A suspect has no copy that would block later.
  if (kind === 'container') return addresses !== undefined || clueOf?.(copy) !== undefined;
  return kind !== 'wrapped' || wraps?.(secret) === false || (source === 'file' && hash === undefined);
}

/**
 * A daemon that has read a managed file keeps that version, unless something restarts or reloads it. So it counts as a copy.
 * So does one whose unit has loaded the file, unless `copies` has its process: a program can overwrite its environment.
 * `isStale`: the file has changed since the process started, which then probably has the oldest accepted version.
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
      if (reader === undefined || (reader.source !== 'file' && isListed(inFile))) return [];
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
 * Leaves out the copies that come from a managed file, and have its version: in a process or container that cron or the agent
 * starts again, in the runtime directory of such a unit, or in the map that a command builds. After a switch, they count.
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

function reloadOf(copy: TokenCopy, { managed = [] }: Setup): string | undefined {
  return managed.find(({ path, secret }) => path === copy.place && secret === copy.secret)?.reloads;
}

/** Whether the agent reloads or restarts the unit when this managed file changes. */
function restarts(file: TokenCopy, name: string, setup: Setup): boolean {
  const written = reloadOf(file, setup);
  if (written !== undefined && [written, `${written}.service`].includes(name)) return true;
  return setup.units?.some((one) => one.unit === name && isConnected(one, file)) === true;
}

export function isConnected(unit: ConnectedUnit, { place, secret }: TokenCopy): boolean {
  return unitReads(unit, { path: place, secret });
}
