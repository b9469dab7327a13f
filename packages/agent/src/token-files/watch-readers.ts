/** Finds out whether the programs that read a token file get what the agent has written, and logs each gap once. */
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { problemLine } from '../reports/problem-line.ts';
import { gapErrors, type TokenFileGap } from '../state/token-file-state.ts';
import { fitsNginx } from './file-formats.ts';
import type { Mounts } from './ports.ts';
import { isDirectoryName } from './token-file-names.ts';
import { type MountedPath, type MountedPorts, updateMounted } from './update-mounted.ts';

export interface ReaderWatch {
  /** Call this before the agent changes the path, so that a change by another agent can be told from its own. */
  readonly before: (path: string) => Promise<void>;
  /** Also updates mounted directories, so call this before the program reloads. A former path has no `config`. */
  readonly after: (at: CheckedPath, config?: TokenFileConfig, held?: Assignment) => Promise<TokenFileGap[]>;
}

interface CheckedPath extends MountedPath {
  /** The link is known to be as it was at the last call, so `before` was left out. */
  readonly isUntouched?: boolean;
}

interface WatchedPath {
  /** Link targets that this process has written, or found when it started. */
  readonly targets: Set<string>;
  target?: string | undefined;
  sharedUntilMs: number;
  logged: readonly string[];
}

/** Two agents overwrite each other in turns, so the report must outlast this agent's next write. */
const SHARED_FOR_MS = 2 * limits.tokenFileCheckMs;
/** Reading the mounts of every process is too slow to repeat for each unchanged path. */
const MOUNTS_MAX_AGE_MS = 10_000;

export function watchReaders(ports: MountedPorts & { readonly clock: Clock; readonly log: Log }): ReaderWatch {
  const { clock, files, log } = ports;
  const paths = new Map<string, WatchedPath>();
  let latest: { readonly mounts: Mounts; readonly atMs: number } | undefined;

  const watchedAt = (path: string): WatchedPath => {
    const watched = paths.get(path) ?? { targets: new Set<string>(), sharedUntilMs: 0, logged: [] };
    paths.set(path, watched);
    return watched;
  };

  const targetOf = async (path: string): Promise<string | undefined> => {
    const found = await files.inspect(path).catch(() => undefined);
    return found?.kind === 'link' && isDirectoryName(path, found.target) ? found.target : undefined;
  };

  async function mountGaps(at: MountedPath, isFresh: boolean, isCertificate: boolean): Promise<TokenFileGap[]> {
    if (latest === undefined || isFresh || clock.monotonic() - latest.atMs >= MOUNTS_MAX_AGE_MS)
      latest = { mounts: await files.readMounts(), atMs: clock.monotonic() };
    const mounts = await latest.mounts.of(at.path);
    const stale = await updateMounted(ports, at, mounts);
    // In a mounted directory, key and certificate cannot change together, and libraries wait for the link to move.
    const places = (isCertificate ? mounts : stale).map(({ place }) => place);
    return [
      ...(latest.mounts.isComplete ? [] : [gapAt('mounts_hidden', '/proc')]),
      ...places.map((place) => gapAt('path_mounted', place)),
    ];
  }

  return {
    before: async (path) => {
      const watched = watchedAt(path);
      const target = await targetOf(path);
      watched.target = target;
      if (target === undefined) watched.sharedUntilMs = 0;
      else if (watched.targets.size === 0) watched.targets.add(target);
      else if (!watched.targets.has(target)) watched.sharedUntilMs = clock.monotonic() + SHARED_FOR_MS;
    },
    after: async (at, config, held) => {
      const watched = watchedAt(at.path);
      const target = at.isUntouched ? watched.target : await targetOf(at.path);
      const hasMoved = target !== watched.target;
      if (hasMoved && target !== undefined) watched.targets.add(target);
      // Hidden processes give every path a gap, and are no reason to read the mounts again for each.
      const hadGaps = watched.logged.length > (latest?.mounts.isComplete === false && at.isUntouched ? 1 : 0);
      const mounted = await mountGaps(at, hasMoved || hadGaps, isIdentity(config?.secret ?? ''));
      const shared = clock.monotonic() < watched.sharedUntilMs ? [gapAt('path_shared', at.path)] : [];
      const gaps = [...(config === undefined ? [] : [...shared, ...formatGaps(config, held)]), ...mounted].slice(
        0,
        limits.gapsPerSource,
      );
      for (const { code, place } of gaps.filter((gap) => !watched.logged.includes(JSON.stringify(gap))))
        log.warn(...problemLine(gapErrors[code], { tokenFile: config?.name ?? at.path, place }));
      watched.logged = gaps.map((gap) => JSON.stringify(gap));
      return gaps;
    },
  };
}

/** nginx reads its map only when it reloads, so a token file without a reload has another reader. */
function formatGaps({ path, reload, sendOnly, service }: TokenFileConfig, held?: Assignment): TokenFileGap[] {
  if (held === undefined || sendOnly === true || reload === undefined || reload.by === 'haproxy') return [];
  return held.accept
    .filter(({ value }) => value instanceof SecretBytes && !fitsNginx(Buffer.from(value.reveal()).toString(), service))
    .map(({ version }) => ({ ...gapAt('token_too_long', `${path}/nginx.map`), version }));
}

/** Other users choose the names of their mounts and processes. An invalid place would make the hub refuse the heartbeat. */
export function gapAt(code: TokenFileGap['code'], place: string): TokenFileGap {
  return { code, place: place.replaceAll(/\p{C}/gu, '?').slice(-limits.placeCharacters).toWellFormed() };
}
